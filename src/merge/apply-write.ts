/**
 * What a put, a delete or an expiry does to the siblings of an item, and to their lineages.
 *
 * A *lineage* is the patches that go back to one base; they merge. Its *heads* are those that no other of
 * them has seen. Only two things break a lineage up, so that its patches compete like whole writes, each as
 * the base of whoever patches it next: a whole write that they had not seen, and, where somebody is to
 * decide, two of them that did something to one place. Whatever else takes a head from the siblings only
 * withdraws it, since somebody who has not heard of that may still patch it (decision 050).
 */
import { assert } from '../base/index.ts';
import { compareDots, type Dot, sameDot } from '../causality/index.ts';
import { CELLS_PRIORITY } from '../resource/index.ts';
import {
  headsOf,
  type ItemState,
  isInLineage,
  isOfBase,
  parseItem,
  type StoredPut,
  sorted,
  type Tombstone,
  type WithdrawnHead,
  writesOf,
} from './item-state.ts';
import type { Delete, Expiry, Incarnation, Put } from './operation.ts';
import { isContested, type PatchPut, withPatch } from './pending-edit.ts';

type Write = Put | Delete | Expiry;

/** The state after one more write, without its conflicts: see `applyOperation`. */
export function applyWrite(state: ItemState, operation: Write): ItemState {
  if (operation.kind === 'expire') return withdraw(state, seenBy(operation), operation.dot);
  if (operation.kind === 'delete') return applyDelete(state, operation);
  const { priority, incarnation, context } = operation;
  assert(
    priority === undefined || Number.isFinite(priority) || priority === CELLS_PRIORITY,
    'a priority is a finite number',
  );
  const grave = state.tombstones.find((mark) => mark.incarnation === incarnation);
  assert(!grave?.deletes.some((dot) => context.covers(dot)), 'nobody writes to an incarnation they saw end');
  // A put that a delete has ended does to the others what any put does: otherwise they would live on only in
  // the regions that heard of the delete first.
  if (!isPatch(operation)) return applyWhole(state, operation, grave !== undefined);
  const rest = withdraw(state, seenBy(operation), operation.dot);
  return grave === undefined ? applyPatch(state, rest, operation) : rest;
}

function isPatch(put: Put): put is PatchPut {
  return put.patch !== undefined;
}

/** Which puts the origin of `operation` had seen. */
function seenBy({ dot, context }: Write): (put: StoredPut) => boolean {
  return (put) => {
    const isSeen = context.covers(put.dot);
    assert(isSeen || put.dot.origin !== dot.origin, 'operations of one origin arrive once and in order');
    return isSeen;
  };
}

/** No patch that is here can have seen a whole write that arrives: no lineage is left. */
function applyWhole(state: ItemState, put: Put, isEnded: boolean): ItemState {
  const { tombstones } = state;
  const isSeen = seenBy(put);
  const rivals = state.siblings.filter((one) => !isSeen(one));
  if (!isEnded && rivals.length === 0 && state.wholes === undefined)
    return { siblings: [stored(put)], tombstones };
  const wholes = state.wholes?.filter((dot) => !put.context.covers(dot)) ?? [];
  const siblings = rivals.map(alone);
  if (isEnded) wholes.push(put.dot);
  else siblings.push(stored(put));
  return writesOf({ siblings: sorted(siblings), tombstones, wholes: wholes.sort(compareDots) });
}

/** `rest`: `state` with all withdrawn that the patch had seen. */
function applyPatch(state: ItemState, rest: ItemState, put: PatchPut): ItemState {
  const { context, patch } = put;
  const missesWhole =
    rest.wholes?.some((dot) => !context.covers(dot)) === true ||
    rest.siblings.some((one) => one.patch === undefined);
  if (missesWhole) return writesOf({ ...rest, siblings: sorted([...rest.siblings, alone(stored(put))]) });
  const { pending = [], contested = [] } = rest;
  const isBroken = contested.some(({ base }) => sameDot(base, patch.base));
  if (isBroken || (put.keeps === true && isContested(pending, put))) return applyContested(rest, put);
  const present = headsOf(state, patch.base)[0] ?? state.siblings.find(({ dot }) => sameDot(dot, patch.base));
  return writesOf({
    ...rest,
    siblings: sorted([...rest.siblings, stored(put)]),
    withdrawn: rest.withdrawn?.filter(
      (one) => !isOfBase(one.put, patch.base) || !context.covers(one.put.dot),
    ),
    pending: withPatch(pending, put, present && (() => parseItem(present.body))),
  });
}

/** Somebody is to decide, and so to see each patch of the lineage as it was written. */
function applyContested(state: ItemState, put: PatchPut): ItemState {
  const { dot, context, incarnation } = put;
  const { base } = put.patch;
  const known = state.contested?.find((mark) => sameDot(mark.base, base));
  const before = known?.heads ?? headsOf(state, base).map((head) => head.dot);
  const heads = [...before.filter((head) => !context.covers(head)), dot].sort(compareDots);
  const others = state.contested?.filter((mark) => mark !== known) ?? [];
  return writesOf({
    ...state,
    siblings: sorted([...state.siblings, stored(put)].map((one) => (isOfBase(one, base) ? alone(one) : one))),
    withdrawn: state.withdrawn?.filter((one) => !isOfBase(one.put, base)),
    pending: state.pending?.filter((edit) => !sameDot(edit.base, base)),
    contested: [...others, { base, incarnation, heads }].sort((a, b) => compareDots(a.base, b.base)),
  });
}

function applyDelete(state: ItemState, deletion: Delete): ItemState {
  const { incarnations, dot } = deletion;
  const isEnded = (one: { readonly incarnation: Incarnation }) => incarnations.includes(one.incarnation);
  const isSeen = seenBy(deletion);
  const rest = withdraw(state, (put) => isSeen(put) || isEnded(put), dot);
  let { tombstones } = state;
  for (const incarnation of incarnations) tombstones = withDeath(tombstones, incarnation, dot);
  const withdrawn = rest.withdrawn?.filter(({ put }) => !isEnded(put));
  const live = {
    ...rest,
    tombstones,
    withdrawn,
    contested: rest.contested?.filter((mark) => !isEnded(mark)),
  };
  return writesOf({ ...live, pending: rest.pending?.filter(({ base }) => headsOf(live, base).length > 0) });
}

function withDeath(tombstones: readonly Tombstone[], incarnation: Incarnation, dot: Dot): Tombstone[] {
  const deletes = tombstones.find((mark) => mark.incarnation === incarnation)?.deletes ?? [];
  assert(!deletes.some((known) => sameDot(known, dot)), 'a delete is applied once');
  const mark = { incarnation, deletes: [...deletes, dot].sort(compareDots) };
  const others = tombstones.filter((other) => other.incarnation !== incarnation);
  return [...others, mark].sort((a, b) => a.incarnation - b.incarnation);
}

/**
 * @internal The puts that the operation `by` `takes` compete no more. Of a whole write its dot stays, of a
 * head everything.
 */
export function withdraw(state: ItemState, takes: (put: StoredPut) => boolean, by: Dot): ItemState {
  const siblings: StoredPut[] = [];
  const wholes = [...(state.wholes ?? [])];
  const withdrawn = (state.withdrawn ?? []).map((one) => (takes(one.put) ? withdrawnBy(one, by) : one));
  for (const put of state.siblings) {
    if (!takes(put)) siblings.push(put);
    else if (put.patch === undefined) wholes.push(put.dot);
    else if (isInLineage(put)) withdrawn.push({ put, by: [by] });
  }
  withdrawn.sort((a, b) => compareDots(a.put.dot, b.put.dot));
  return writesOf({ ...state, siblings: sorted(siblings), withdrawn, wholes: wholes.sort(compareDots) });
}

function withdrawnBy(head: WithdrawnHead, dot: Dot): WithdrawnHead {
  if (head.by.some(({ origin }) => origin === dot.origin)) return head;
  return { put: head.put, by: [...head.by, dot].sort(compareDots) };
}

function stored(put: Put): StoredPut {
  const { dot, context, time, incarnation, priority, ttl, body, patch } = put;
  const kept = patch && { base: patch.base, context, merged: undefined };
  const plain: StoredPut =
    kept === undefined
      ? { dot, time, incarnation, priority, ttl, body }
      : { dot, time, incarnation, priority, ttl, body, patch: kept };
  return isUnmarked(put) ? plain : Object.assign(plain, marksOf(put));
}

/** Out of its lineage. */
function alone(put: StoredPut): StoredPut {
  return isInLineage(put) ? { ...put, patch: { ...put.patch, base: put.dot } } : put;
}

/** What not all writes have. */
export type PutMarks = Pick<Put, 'keeps' | 'contestsDeletes' | 'isUnindexed'>;

export function isUnmarked({ keeps, contestsDeletes, isUnindexed }: PutMarks): boolean {
  return keeps !== true && contestsDeletes !== true && isUnindexed !== true;
}

/**
 * The marks alone; those that a write does not have are left out.
 * Assign them to a new put rather than spreading both: on Node.js 20 each such copy gets a hidden class of
 * its own, and every write of an account with one write region has a mark.
 */
export function marksOf({ keeps, contestsDeletes, isUnindexed }: PutMarks): PutMarks {
  return {
    ...(keeps === true ? { keeps } : {}),
    ...(contestsDeletes === true ? { contestsDeletes } : {}),
    ...(isUnindexed === true ? { isUnindexed } : {}),
  };
}
