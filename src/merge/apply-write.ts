/**
 * How a put, a delete or an expiry changes the siblings of an item, and their lineages.
 *
 * A *lineage* is the patches that descend from one base; they merge with each other. Its *lineage heads* are
 * the patches that no other patch of the lineage has seen.
 *
 * Only two things break up a lineage: a full write that its patches had not seen, and, in a container that
 * keeps conflicts, two concurrent patches of one path. Its patches then compete like full writes, and each is
 * the base for later patches of it. Anything else that removes a head from the siblings only *withdraws* it,
 * because a region that has not learned of that may still patch it (decision 050).
 *
 * A lineage of upserts spans incarnations. A delete removes its own parts from a divisible lineage, and
 * breaks up an indivisible one whose patches had not seen the delete.
 *
 * A *sibling* is a put that no later write has seen, and a *merge base* the write at which the patching
 * began. A lineage of upserts is *divisible* if it keeps the edits of each incarnation apart, as a *lineage
 * part* (lineage-parts.ts). register.ts defines the state and the other terms.
 */

import { assert } from '../base/index.ts';
import { compareDots, type Dot, sameDot } from '../causality/index.ts';
import { CELLS_PRIORITY, hasInitialValue } from '../resource/index.ts';
import { isCreationBase, isDivisible } from './creation.ts';
import { headsOf, type ItemState, isDeleted, isInLineage, isOfBase, sorted, writesOf } from './item-state.ts';
import { initialValuesSeenBy, withoutDeletedParts } from './lineage-parts.ts';
import type { Delete, Expiry, Incarnation, PatchPut, Put } from './operation.ts';
import { isContested, withPatch } from './pending-edit.ts';
import type { StoredPut, Tombstone, WithdrawnHead } from './register.ts';

type Write = Put | Delete | Expiry;

/** The state after one more write, without its conflicts: see `applyOperation`. */
export function applyWrite(state: ItemState, operation: Write): ItemState {
  if (operation.kind === 'expire') return withdraw(state, seenBy(operation), operation.dot);
  if (operation.kind === 'delete') return applyDelete(state, operation);
  const { priority, incarnation, context } = operation;
  assert(
    priority === undefined || Number.isFinite(Number(priority)) || priority === CELLS_PRIORITY,
    'a priority is a finite number',
  );
  const tombstone = state.tombstones.find((mark) => mark.incarnation === incarnation);
  assert(
    !tombstone?.deletes.some((dot) => context.covers(dot)),
    'a put does not follow a delete of its incarnation',
  );
  // A put to a deleted incarnation still supersedes the puts that it has seen. Otherwise those would survive
  // only in the regions that received the delete first.
  if (!isPatch(operation)) return applyWhole(state, operation, tombstone !== undefined);
  const rest = withdraw(state, seenBy(operation), operation.dot);
  if (tombstone !== undefined)
    return initialValuesSeenBy(stored(operation), rest.pending).length > 0 ? withHead(rest, operation) : rest;
  return applyPatch(
    state,
    hasInitialValue(operation.patch.edits) ? withFreeBase(rest, operation) : rest,
    operation,
  );
}

/** An upsert reuses the base of a lineage that it had seen only if its origin has collected that lineage. */
function withFreeBase(state: ItemState, { context, patch: { base } }: PatchPut): ItemState {
  const mark = state.contested?.find((one) => sameDot(one.base, base));
  const heads = mark?.heads ?? headsOf(state, base).map(({ dot }) => dot);
  return heads.some((dot) => context.covers(dot)) ? brokenUp(state, (one) => sameDot(one, base)) : state;
}

/** Breaks up the chosen lineages: their siblings compete as full writes, and their other state is dropped. */
function brokenUp(state: ItemState, isChosen: (base: Dot) => boolean): ItemState {
  const isPart = (put: StoredPut) => isInLineage(put) && isChosen(put.patch.base);
  return writesOf({
    ...state,
    siblings: sorted(
      state.siblings.flatMap((one) => (!isPart(one) ? one : isDeleted(one, state) ? [] : alone(one))),
    ),
    withdrawn: state.withdrawn?.filter(({ put }) => !isPart(put)),
    pending: state.pending?.filter(({ base }) => !isChosen(base)),
    contested: state.contested?.filter(({ base }) => !isChosen(base)),
  });
}

function isPatch(put: Put): put is PatchPut {
  return put.patch !== undefined;
}

/** A predicate for the puts that the origin of an operation had seen. */
function seenBy({ dot, context }: Write): (put: StoredPut) => boolean {
  return (put) => {
    const isSeen = context.covers(put.dot);
    assert(isSeen || put.dot.origin !== dot.origin, 'operations of one origin arrive once and in order');
    return isSeen;
  };
}

/** Applies a full write. No stored patch can have seen it, so it breaks up every lineage. */
function applyWhole(state: ItemState, put: Put, isEnded: boolean): ItemState {
  const { tombstones } = state;
  const isSeen = seenBy(put);
  const rivals = state.siblings.filter((one) => !isSeen(one) && !isDeleted(one, state));
  if (!isEnded && rivals.length === 0 && state.wholes === undefined)
    return { siblings: [stored(put)], tombstones };
  const wholes = state.wholes?.filter((dot) => !put.context.covers(dot)) ?? [];
  const siblings = rivals.map(alone);
  if (isEnded) wholes.push(put.dot);
  else siblings.push(stored(put));
  return writesOf({ siblings: sorted(siblings), tombstones, wholes: wholes.sort(compareDots) });
}

/** `rest` is `state` after the withdrawal of every put that the patch has seen. */
function applyPatch(state: ItemState, rest: ItemState, put: PatchPut): ItemState {
  const { context, patch } = put;
  const missesWhole =
    rest.wholes?.some((dot) => !context.covers(dot)) === true ||
    rest.siblings.some((one) => one.patch === undefined);
  const missesDelete =
    isBrokenByDeletes(patch.base) &&
    rest.tombstones.some(({ deletes }) => !deletes.some((dot) => context.covers(dot)));
  if (missesWhole || missesDelete)
    return writesOf({ ...rest, siblings: sorted([...rest.siblings, alone(stored(put))]) });
  const { pending = [], contested = [] } = rest;
  const isBroken = contested.some(({ base }) => sameDot(base, patch.base));
  const mayContest = put.keeps === true && !isDivisible(patch.base);
  if (isBroken || (mayContest && isContested(pending, put))) return applyContested(rest, put);
  const present = headsOf(state, patch.base)[0] ?? state.siblings.find(({ dot }) => sameDot(dot, patch.base));
  return withHead(rest, put, withPatch(pending, put, present?.body));
}

/** Adds the patch as a head, in place of the withdrawn heads of its lineage that it has seen. */
function withHead(rest: ItemState, put: PatchPut, pending = rest.pending): ItemState {
  const { context, patch } = put;
  return writesOf({
    ...rest,
    siblings: sorted([...rest.siblings, stored(put)]),
    withdrawn: rest.withdrawn?.filter(
      (one) => !isOfBase(one.put, patch.base) || !context.covers(one.put.dot),
    ),
    pending,
  });
}

function isBrokenByDeletes(base: Dot): boolean {
  return isCreationBase(base) && !isDivisible(base);
}

/**
 * Breaks up a lineage whose patches conflict, because conflict resolution must see each as it was written.
 */
function applyContested(state: ItemState, put: PatchPut): ItemState {
  const { dot, context } = put;
  const { base } = put.patch;
  const incarnation = isCreationBase(base) ? 0 : put.incarnation;
  const known = state.contested?.find((mark) => sameDot(mark.base, base));
  const before = known?.heads ?? headsOf(state, base).map((head) => head.dot);
  const heads = [...before.filter((head) => !context.covers(head)), dot].sort(compareDots);
  const others = state.contested?.filter((mark) => mark !== known) ?? [];
  return writesOf({
    ...brokenUp({ ...state, siblings: [...state.siblings, stored(put)] }, (one) => sameDot(one, base)),
    contested: [...others, { base, incarnation, heads }].sort((a, b) => compareDots(a.base, b.base)),
  });
}

function applyDelete(state: ItemState, deletion: Delete): ItemState {
  const { incarnations, dot } = deletion;
  const isEnded = (one: { readonly incarnation: Incarnation }) => incarnations.includes(one.incarnation);
  const isSeen = seenBy(deletion);
  let { tombstones } = state;
  for (const incarnation of incarnations) tombstones = withTombstone(tombstones, incarnation, dot);
  const isFirst = tombstones.length > state.tombstones.length;
  const divided = withoutDeletedParts(isFirst ? brokenUp(state, isBrokenByDeletes) : state, deletion);
  const goes = (put: StoredPut) => isEnded(put) && initialValuesSeenBy(put, divided.pending).length === 0;
  const rest = withdraw(divided, (put) => isSeen(put) || goes(put), dot);
  const withdrawn = rest.withdrawn?.filter(({ put }) => !goes(put));
  const live = {
    ...rest,
    tombstones,
    withdrawn,
    contested: rest.contested?.filter((mark) => !isEnded(mark)),
  };
  return writesOf({
    ...live,
    pending: rest.pending?.filter(({ kind, base }) => kind === 'deleted' || headsOf(live, base).length > 0),
  });
}

function withTombstone(tombstones: readonly Tombstone[], incarnation: Incarnation, dot: Dot): Tombstone[] {
  const deletes = tombstones.find((mark) => mark.incarnation === incarnation)?.deletes ?? [];
  assert(!deletes.some((known) => sameDot(known, dot)), 'a delete is applied once');
  const mark = { incarnation, deletes: [...deletes, dot].sort(compareDots) };
  const others = tombstones.filter((other) => other.incarnation !== incarnation);
  return [...others, mark].sort((a, b) => a.incarnation - b.incarnation);
}

/**
 * @internal Removes the puts that `takes` selects from the siblings, on behalf of the operation `by`. A full
 * write leaves its dot in `wholes`, and a lineage head moves to `withdrawn`.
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

/** @internal */
export function stored(put: Put): StoredPut {
  const { dot, context, time, incarnation, priority, ttl, body, patch } = put;
  const kept = patch && { base: patch.base, context, merged: undefined };
  const plain: StoredPut =
    kept === undefined
      ? { dot, time, incarnation, priority, ttl, body }
      : { dot, time, incarnation, priority, ttl, body, patch: kept };
  return isUnmarked(put) ? plain : Object.assign(plain, marksOf(put));
}

/** The put detached from its lineage, so that it competes as a full write. */
function alone(put: StoredPut): StoredPut {
  return isInLineage(put) ? { ...put, patch: { ...put.patch, base: put.dot } } : put;
}

/** The optional markers of a put. */
export type PutMarks = Pick<
  Put,
  'keeps' | 'contestsDeletes' | 'isUnindexed' | 'isUpdate' | 'isIdle' | 'acquisition'
>;

export function isUnmarked({
  keeps,
  contestsDeletes,
  isUnindexed,
  isUpdate,
  isIdle,
  acquisition,
}: PutMarks): boolean {
  return (
    keeps !== true &&
    contestsDeletes !== true &&
    isUnindexed !== true &&
    isUpdate !== true &&
    isIdle !== true &&
    acquisition === undefined
  );
}

/** Copies the markers that are set, and omits the others. */
export function marksOf(put: PutMarks): PutMarks {
  const { keeps, contestsDeletes, isUnindexed, isUpdate, isIdle, acquisition } = put;
  return {
    ...(keeps === true ? { keeps } : {}),
    ...(contestsDeletes === true ? { contestsDeletes } : {}),
    ...(isUnindexed === true ? { isUnindexed } : {}),
    ...(isUpdate === true ? { isUpdate } : {}),
    ...(isIdle === true ? { isIdle } : {}),
    ...(acquisition === undefined ? {} : { acquisition }),
  };
}
