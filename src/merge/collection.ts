import { isDeepStrictEqual } from 'node:util';
import { doubleOf } from '../base/index.ts';
import { type Dot, sameDot } from '../causality/index.ts';
import { valueInBody } from './body-value.ts';
import { collectConflicts } from './conflict.ts';
import { termsOf } from './exact-sum.ts';
import {
  compareWinners,
  hasConflictBook,
  headsOf,
  type ItemState,
  isEmpty,
  isInLineage,
  isRival,
  joinCells,
  joinsCells,
  type StoredPut,
  visiblePut,
  type WithdrawnHead,
  writesOf,
} from './item-state.ts';
import { includesDeleted, joinParts } from './lineage-parts.ts';
import { type Counter, isSeenBy, withoutDone } from './pending-edit.ts';

type IsStable = (dot: Dot) => boolean;

/**
 * The state without what can no longer matter: losing siblings, marks, withdrawn lineages and edits of
 * patches, once they are stable. The same object when nothing can go, undefined when nothing remains. Never
 * changes what is visible, now or after any operations to come.
 *
 * `isStable(dot)` must mean: every operation that can still arrive here, or be written here, was made by
 * somebody who had applied `dot` (see StabilityTracker). Then
 *
 * - losers go together, once they and their winner are stable: whatever arrives later covers all of them and
 *   removes them in the same step.
 * - a stable delete ends its incarnation for good: whoever writes later has applied the delete, sees that
 *   incarnation no more, and so neither replaces it nor deletes it again. One stable delete would be
 *   enough; waiting for all keeps the plain rule that whatever is dropped is known to every member.
 * - a lineage without a sibling goes when its heads are withdrawn everywhere: nobody patches it any more.
 * - patches that were merged stay until all of them are stable, and then are the one write that they make
 *   together: whoever writes later has merged the same. `mayGiveWay`, for items with unique keys: the item as
 *   a whole may lose yet, and each patch is one loser then, so those that are kept stay what they are.
 *
 * The winner stays, stable or not: it is the item. Losers that are kept for somebody to decide stay too.
 */
export function collect(state: ItemState, isStable: IsStable, mayGiveWay = false): ItemState | undefined {
  const marked = withoutStableMarks(state, isStable);
  // Who has not heard of what took a write away may see another winner than we do, and act on that.
  const isAgreed =
    marked.tombstones.every(({ deletes }) => deletes.every(isStable)) &&
    (marked.withdrawn ?? []).every((head) => isWithdrawnEverywhere(head, isStable)) &&
    (state.settled ?? []).every(({ settles }) => settles.every(isStable));
  const decided = withoutLosers(marked, isStable, isAgreed);
  // A conflict may be all that tells of a rival which still wins elsewhere: what covered it has left no mark
  // if it was a patch of a deleted item. Whoever sees the patches lose may settle one of them alone.
  const mayLose = mayGiveWay || !isAgreed || state.conflicts !== undefined;
  const staysApart = decided.siblings[0]?.keeps === true && mayLose;
  const writes = withoutDoneEdits(asOneWrite(decided, isStable, staysApart), isStable);
  const left = isSameWrites(state, writes) ? state : writesOf(writes);
  const next = hasConflictBook(state) ? collectConflicts(state, left, isStable) : left;
  return isEmpty(next) ? undefined : next;
}

function isSameWrites(a: ItemState, b: ItemState): boolean {
  const isSameMarks = a.tombstones === b.tombstones && a.wholes === b.wholes && a.contested === b.contested;
  return isSameMarks && a.siblings === b.siblings && a.withdrawn === b.withdrawn && a.pending === b.pending;
}

/** The list itself when nothing goes. */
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
  // A loser that somebody has to decide about may leave any day, and then only the others compete.
  if (siblings.some((put) => loses(put) && (put.keeps === true || (isInLineage(put) && !isAgreed))))
    return state;
  const left = without(siblings, loses);
  if (left === siblings) return state;
  return withoutStableMarks({ ...state, siblings: left }, isStable);
}

/** When nothing can come that had not seen all the patches that are left. */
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
    const isDone = (dot: Dot) => isStable(dot) && shown.every((one) => isSeenBy(dot, one));
    // Until then, a body may have to be built anew from a seed.
    if (own.some((one) => one.kind === 'deleted' || (one.kind === 'seed' && !isDone(one.dot)))) return own;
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
 * Not when the body cannot say the sum to the last bit: what it leaves out would be missing from the sum of
 * later increments in this region, and not in one that collects later.
 */
function isShownBy({ path, terms }: Counter, { body }: StoredPut): boolean {
  const value = valueInBody(body, path);
  return doubleOf(value) === undefined || termsOf(value).join() === terms.join();
}
