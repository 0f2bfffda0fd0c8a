/**
 * Drops the merge state of an item that no future write can need. A *sibling* is a put that no later write
 * has seen; the best one wins, and its *rivals* lose. A *lineage* is the patches that began at one write and
 * merge with each other, and its *lineage heads* are its latest patches. A head that was superseded is kept
 * as *withdrawn*, because a region that does not know that may still patch it. See register.ts for the state.
 */
import { isDeepStrictEqual } from 'node:util';
import { assert, doubleOf } from '../base/index.ts';
import { type Dot, sameDot } from '../causality/index.ts';
import { INITIAL_VALUE } from '../resource/index.ts';
import { valueInBody } from './body-value.ts';
import { collectConflicts } from './conflict.ts';
import type { Counter } from './edit-kinds.ts';
import { termsOf } from './exact-sum.ts';
import {
  hasConflictBook,
  headsOf,
  type ItemState,
  isEmpty,
  isInLineage,
  isRival,
  joinCells,
  joinsCells,
  visiblePut,
  writesOf,
} from './item-state.ts';
import { includesDeleted, joinParts } from './lineage-parts.ts';
import { isSeenBy, withoutDone } from './pending-edit.ts';
import { losingCreates } from './ranked-creates.ts';
import { compareWinners } from './ranking.ts';
import type { StoredPut, WithdrawnHead } from './register.ts';

type IsStable = (dot: Dot) => boolean;

/**
 * Garbage collection of merge state: drops losing siblings, tombstones, withdrawn lineages and patch edits
 * once they are stable. Returns the same object if nothing can be dropped, and undefined if nothing remains.
 * It never changes what is visible, now or after any future operation.
 *
 * `isStable(dot)` must mean that every operation that can still arrive or be written here has seen `dot` (see
 * StabilityTracker). Then:
 *
 * - Losers are dropped together, once they and their winner are stable: any later write covers all of them,
 *   and would remove them in one step.
 * - A stable delete ends its incarnation permanently: later writers no longer see that incarnation, so they
 *   neither replace it nor delete it again. One stable delete would be enough; waiting for all keeps the
 *   simple rule that every member knows whatever is dropped.
 * - A lineage without a sibling is dropped when its heads are withdrawn in every region, since none can patch
 *   it any more.
 * - Merged patches stay until all are stable, and are then replaced by their merged result: later writers
 *   have computed the same one. `mayGiveWay` is set for items with unique keys. Such an item may still be
 *   suppressed, which makes each patch a separate loser, so patches with `keeps` stay separate.
 *
 * The winner always stays, because it is the item. So do the losers that await conflict resolution.
 */
export function collect(state: ItemState, isStable: IsStable, mayGiveWay = false): ItemState | undefined {
  const marked = withoutStableMarks(state, isStable);
  // A region that has not received a delete, withdrawal or settle may see another winner, and act on it.
  const isAgreed =
    marked.tombstones.every(({ deletes }) => deletes.every(isStable)) &&
    (marked.withdrawn ?? []).every((head) => isWithdrawnEverywhere(head, isStable)) &&
    (state.settled ?? []).every(({ settles }) => settles.every(isStable));
  const decided = withoutLosers(marked, isStable, isAgreed);
  // A conflict may be the only trace of a rival that still wins elsewhere: a patch of a deleted item leaves
  // no marker when it supersedes a write. A region that sees the patches lose may settle just one of them.
  const mayLose = mayGiveWay || !isAgreed || state.conflicts !== undefined;
  // Such a region may also see another of several ranked creates win.
  const staysApart =
    (decided.siblings[0]?.keeps === true && mayLose) ||
    (!isAgreed && losingCreates(decided.pending).length > 0);
  const writes = withoutDoneEdits(asOneWrite(decided, isStable, staysApart), isStable);
  const left = isSameWrites(state, writes) ? state : writesOf(writes);
  const next = hasConflictBook(state) ? collectConflicts(state, left, isStable) : left;
  return isEmpty(next) ? undefined : next;
}

function isSameWrites(a: ItemState, b: ItemState): boolean {
  const isSameMarks = a.tombstones === b.tombstones && a.wholes === b.wholes && a.contested === b.contested;
  return isSameMarks && a.siblings === b.siblings && a.withdrawn === b.withdrawn && a.pending === b.pending;
}

/** Filters a list, and returns the same array if nothing is removed. */
function without<T>(list: readonly T[], goes: (one: T) => boolean): readonly T[] {
  return list.some(goes) ? list.filter((one) => !goes(one)) : list;
}

function withoutStableMarks(state: ItemState, isStable: IsStable): ItemState {
  const isOver = ({ put }: WithdrawnHead) =>
    state.siblings.every((sibling) => isRival(put, sibling)) &&
    (state.withdrawn ?? []).every((head) => isRival(put, head.put) || isWithdrawnEverywhere(head, isStable));
  const tombstones = without(
    state.tombstones,
    (mark) =>
      mark.deletes.every(isStable) && !state.siblings.some((put) => includesDeleted(put, mark, state)),
  );
  return {
    siblings: state.siblings,
    tombstones,
    pending:
      state.pending &&
      without(
        state.pending,
        (one) => one.kind === 'deleted' && !tombstones.some(({ incarnation }) => incarnation === one.part),
      ),
    wholes: state.wholes && without(state.wholes, isStable),
    withdrawn: state.withdrawn && without(state.withdrawn, isOver),
    contested: state.contested && without(state.contested, ({ heads }) => heads.every(isStable)),
  };
}

function isWithdrawnEverywhere({ by }: WithdrawnHead, isStable: IsStable): boolean {
  return by.some(isStable);
}

function withoutLosers(state: ItemState, isStable: IsStable, isAgreed: boolean): ItemState {
  const { siblings } = state;
  const [best] = siblings;
  if (best === undefined || siblings.length === 1 || !siblings.every(({ dot }) => isStable(dot)))
    return state;
  if (joinsCells(state)) return { ...state, siblings: [joinCells(state)] };
  const loses = (put: StoredPut) => isRival(best, put);
  // A loser that awaits conflict resolution may be settled at any time, and then only the others compete.
  if (siblings.some((put) => loses(put) && (put.keeps === true || (isInLineage(put) && !isAgreed))))
    return state;
  const left = without(siblings, loses);
  if (left === siblings) return state;
  assert(left[0] === best, 'collection keeps the winner');
  return withoutStableMarks({ ...state, siblings: left }, isStable);
}

/** Replaces the remaining patches by their merged result, once every future operation must have seen them. */
function asOneWrite(state: ItemState, isStable: IsStable, staysApart: boolean): ItemState {
  const [best] = state.siblings;
  if (best?.patch?.context === undefined || state.siblings.some((put) => isRival(best, put))) return state;
  const heads = isInLineage(best) ? headsOf(state, best.patch.base) : [best];
  if ((staysApart && heads.length > 1) || !heads.every(({ dot }) => isStable(dot))) return state;
  const visible = visiblePut(state);
  if (visible?.patch === undefined) return state;
  const only = { ...visible, patch: { ...visible.patch, context: undefined } };
  const withdrawn = state.withdrawn && without(state.withdrawn, ({ put }) => !isRival(best, put));
  const next = { ...state, siblings: [only], withdrawn };
  return state.tombstones.length === 0 ? next : withoutStableMarks(next, isStable);
}

function withoutDoneEdits(state: ItemState, isStable: IsStable): ItemState {
  const { pending } = state;
  if (pending === undefined) return state;
  const firsts = pending.filter(
    ({ base }, place) => pending.findIndex((edit) => sameDot(edit.base, base)) === place,
  );
  const left = firsts.flatMap(({ base }) => {
    const heads = headsOf(state, base);
    const own = pending.filter((edit) => sameDot(edit.base, base));
    if (heads.length === 0) return own.filter(({ kind }) => kind === 'deleted');
    const shown = heads.map(({ dot, patch }) => ({ dot, context: patch?.context }));
    // An edit is done once every future write has seen it, and the body of every head includes it.
    const isDone = (dot: Dot) => isStable(dot) && shown.every((one) => isSeenBy(dot, one));
    // While a deleted part or an unfinished initial value remains, a body may have to be rebuilt from an
    // initial value.
    if (own.some((one) => one.kind === 'deleted' || (one.kind === INITIAL_VALUE && !isDone(one.dot))))
      return own;
    // Until the heads are one stable write, some region may see another create win.
    if (losingCreates(own).length > 0 && shown.some(({ context }) => context !== undefined)) return own;
    return withoutDone(
      joinParts(own, base),
      isDone,
      (counter) => heads.every((one) => isShownBy(counter, one)),
      compareWinners,
    );
  });
  return left.length === pending.length && isDeepStrictEqual(left, pending)
    ? state
    : { ...state, pending: left };
}

/**
 * False if the body cannot represent the sum exactly. Dropping the counter would then lose the remainder from
 * later sums in this region, but not in a region that collects later.
 */
function isShownBy({ path, terms }: Counter, { body }: StoredPut): boolean {
  const value = valueInBody(body, path);
  return doubleOf(value) === undefined || termsOf(value).join() === terms.join();
}
