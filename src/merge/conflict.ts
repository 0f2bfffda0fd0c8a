/**
 * Conflicts: the losing writes that are kept for resolution, in containers without an automatic rule.
 *
 * A later write whose origin saw a loser lose supersedes it, and then *carries* it in `losers`. So an item's
 * conflicts are a function of the set of operations, and not of the order in which a region received them.
 * They are the carried losers and the losing siblings, minus those that were settled. If a write supersedes a
 * loser without knowing its rivals, that is an ordinary replace, and the new write competes in its place.
 *
 * With `contestsDeletes`, a write that loses to a concurrent delete is a conflict too. It is *buried*: like a
 * sibling it stays until a write covers it, and that write carries it.
 *
 * Deleting a conflict logs a `settle` operation that names the loser. The item remembers it until it is
 * stable, so that a late write which carries the loser does not bring it back. A settled write can no longer
 * win, although a region that has not heard of the `settle` may still patch it.
 *
 * Rejected:
 * - Recording a loser when a region sees it lose: regions would record different conflicts.
 * - Deriving the losers from a write's causal context: the receiver may have only the successors of the
 *   writes that the origin saw.
 * - A separate container for the conflicts feed: a write and its conflict would not be atomic.
 */
import { compareDots, type Dot, type Origin, sameDot } from '../causality/index.ts';
import { applyWrite, withdraw } from './apply-write.ts';
import { hasConflictBook, type ItemState, isRival, writesOf } from './item-state.ts';
import type { ItemOperation, Loser, Refer, Settle } from './operation.ts';
import type { Referral, Settlement, StoredPut } from './register.ts';

/** The state after one more operation; `state` itself is not changed. */
export function applyOperation(state: ItemState, operation: ItemOperation): ItemState {
  if (operation.kind === 'refer') return withReferrals(state, operation);
  if (operation.kind === 'settle') {
    // A settled write must not win later.
    const isNamed = ({ dot }: StoredPut) => operation.conflicts.some((conflict) => sameDot(conflict, dot));
    return withConflicts(state, withdraw(state, isNamed, operation.dot), operation);
  }
  const next = applyWrite(state, operation);
  const ended = endedBy(state, operation);
  const isPlain = !hasConflictBook(state) && operation.losers === undefined && ended === NONE;
  return isPlain ? next : withConflicts(state, next, operation, ended);
}

/**
 * The current losers that must be kept; none for most items. `isSuppressed` means that the whole item has
 * lost to another item over a unique key.
 */
export function losersOf(state: ItemState, isSuppressed = false): readonly Loser[] {
  const { siblings, buried, referred } = state;
  if (!isSuppressed && siblings.length < 2 && buried === undefined) return NONE;
  return withReferred([...(buried ?? NONE), ...losingSiblings(state, isSuppressed)], referred);
}

/**
 * Whether `operation` would take the item's last version, after the region `origin` has concurrently settled
 * the others. Both regions meant to keep a version, so `origin` then has to write its own again.
 */
export function losesLastVersion(state: ItemState, operation: ItemOperation, origin: Origin): boolean {
  if (operation.kind !== 'settle' || state.siblings.length === 0) return false;
  const isOwnAndUnseen = (dot: Dot) => dot.origin === origin && !operation.context.covers(dot);
  return (
    state.settled?.some(({ settles }) => settles.some(isOwnAndUnseen)) === true &&
    state.siblings.every((put) => operation.conflicts.some((conflict) => sameDot(conflict, put.dot)))
  );
}

/** All unresolved conflicts of the item, sorted by dot. */
export function conflictsOf(state: ItemState, isSuppressed = false): readonly Loser[] {
  const present = losersOf(state, isSuppressed);
  if (state.conflicts === undefined) return sortedByDot(present);
  return sortedByDot([...withReferred(state.conflicts, state.referred), ...present]);
}

function losingSiblings(state: ItemState, isSuppressed: boolean): readonly Loser[] {
  const winner = isSuppressed ? undefined : state.siblings[0];
  const loses = (put: StoredPut) => winner === undefined || isRival(winner, put);
  const others = state.siblings.filter((put) => put.keeps === true && loses(put));
  return others.map((put) => loserOf(put, winner));
}

/** The writes to bury because a concurrent delete ends them. `operation` is either the put or the delete. */
function endedBy(
  { siblings, tombstones }: ItemState,
  operation: Exclude<ItemOperation, Settle | Refer>,
): readonly Loser[] {
  if (operation.kind === 'expire') return NONE;
  if (operation.kind === 'put') {
    const { contestsDeletes, incarnation } = operation;
    const isEnded = contestsDeletes === true && tombstones.some((mark) => mark.incarnation === incarnation);
    return isEnded ? [buriedOf(operation)] : NONE;
  }
  const ended = siblings.filter(
    ({ contestsDeletes, dot, incarnation }) =>
      contestsDeletes === true &&
      operation.incarnations.includes(incarnation) &&
      !operation.context.covers(dot),
  );
  return ended.length === 0 ? NONE : ended.map(buriedOf);
}

function buriedOf({ dot, time, incarnation, body }: Omit<StoredPut, 'patch'>): Loser {
  // The deleting region knew the incarnation, so a write concurrent with the delete is never its create.
  return { dot, time, incarnation, isCreate: false, isTombstone: true, body };
}

/**
 * Copies the referral into the loser itself. One region may collect the referral once its conflict is gone,
 * while another region that still had the conflict carries the loser in a write.
 */
function withReferred(losers: readonly Loser[], referred: readonly Referral[] | undefined): readonly Loser[] {
  if (referred === undefined) return losers;
  const lacksMark = ({ dot, isReferred }: Loser) => isReferred !== true && hasMark(referred, dot);
  return losers.map((loser) => (lacksMark(loser) ? { ...loser, isReferred: true } : loser));
}

const NONE: readonly Loser[] = [];

function loserOf({ dot, time, incarnation, body }: StoredPut, winner: StoredPut | undefined): Loser {
  return { dot, time, incarnation, isCreate: incarnation !== winner?.incarnation, body };
}

/** Adds to `after` the conflicts that result from applying `operation` to `before`. */
function withConflicts(
  before: ItemState,
  after: ItemState,
  operation: Exclude<ItemOperation, Refer>,
  ended: readonly Loser[] = NONE,
): ItemState {
  const isSettle = operation.kind === 'settle';
  const marks = isSettle ? withSettlements(before.settled ?? [], operation) : (before.settled ?? []);
  const isOpen = ({ dot }: { readonly dot: Dot }) => !hasMark(marks, dot);
  const known = [...(before.conflicts ?? [])];
  for (const loser of isSettle ? NONE : (operation.losers ?? NONE)) {
    const place = known.findIndex(({ dot }) => sameDot(dot, loser.dot));
    const other = known[place];
    if (other === undefined) known.push(loser);
    else known[place] = joined(other, loser);
  }
  const conflicts = sortedByDot(known.filter(isOpen));
  const isLeft = (loser: Loser) => isOpen(loser) && (isSettle || !operation.context.covers(loser.dot));
  const buried = sortedByDot([...(before.buried ?? NONE).filter(isLeft), ...ended]);
  // A settle overrides a referral, whichever of the two arrived first.
  const referred = (before.referred ?? []).filter(({ conflict }) => isOpen({ dot: conflict }));
  return withBook(after, { conflicts, buried, settled: marks, referred });
}

/**
 * Merges two carried copies of one loser, independently of their order. One origin may have seen it lose to
 * another version, and the other to a delete or another item.
 */
function joined(a: Loser, b: Loser): Loser {
  return {
    ...a,
    isCreate: a.isCreate || b.isCreate,
    ...(a.isReferred === true || b.isReferred === true ? { isReferred: true } : {}),
    ...(a.isTombstone === true || b.isTombstone === true ? { isTombstone: true } : {}),
  };
}

/** Marks the named conflicts for manual resolution, unless they are already settled. */
function withReferrals(state: ItemState, { dot, conflicts: named }: Refer): ItemState {
  const { settled = [], conflicts = [], buried = [] } = state;
  const isOpen = (conflict: Dot) => !hasMark(settled, conflict);
  let { referred = [] } = state;
  for (const conflict of named.filter(isOpen)) {
    referred = withMark(referred, conflict, (known) => ({ conflict, refers: withDot(known?.refers, dot) }));
  }
  return withBook(state, { conflicts, buried, settled, referred });
}

/**
 * Adds the conflict state of `before` to `after`, which holds its garbage-collected writes. Drops stable
 * settlements, and stable referrals whose write no longer exists.
 */
export function collectConflicts(
  before: ItemState,
  after: ItemState,
  isStable: (dot: Dot) => boolean,
): ItemState {
  const { conflicts = [], buried = [], settled = [], referred = [] } = before;
  const marks = settled.filter((mark) => !mark.settles.every(isStable));
  // A referral of a sole sibling stays too, because the item may still lose its unique values.
  const present = [...conflicts, ...buried, ...after.siblings];
  const referrals = referred.filter(
    ({ conflict, refers }) => !refers.every(isStable) || present.some(({ dot }) => sameDot(dot, conflict)),
  );
  const isSame = marks.length === settled.length && referrals.length === referred.length;
  if (after === before && isSame) return before;
  return withBook(after, { conflicts, buried, settled: marks, referred: referrals });
}

interface ConflictBook {
  readonly conflicts: readonly Loser[];
  readonly buried: readonly Loser[];
  readonly settled: readonly Settlement[];
  readonly referred: readonly Referral[];
}

/** Omits empty lists, so that equal states are equal objects. */
function withBook(state: ItemState, { conflicts, buried, settled, referred }: ConflictBook): ItemState {
  return {
    ...writesOf(state),
    ...(conflicts.length === 0 ? {} : { conflicts }),
    ...(buried.length === 0 ? {} : { buried }),
    ...(settled.length === 0 ? {} : { settled }),
    ...(referred.length === 0 ? {} : { referred }),
  };
}

function withSettlements(marks: readonly Settlement[], { dot, conflicts }: Settle): readonly Settlement[] {
  let next = marks;
  for (const conflict of conflicts) {
    next = withMark(next, conflict, (known) => ({ conflict, settles: withDot(known?.settles, dot) }));
  }
  return next;
}

/** Replaces or adds the mark of `conflict`, and keeps the marks sorted by their conflicts' dots. */
function withMark<M extends { readonly conflict: Dot }>(
  marks: readonly M[],
  conflict: Dot,
  make: (known: M | undefined) => M,
): readonly M[] {
  const known = marks.find((mark) => sameDot(mark.conflict, conflict));
  const others = marks.filter((mark) => mark !== known);
  return [...others, make(known)].sort((a, b) => compareDots(a.conflict, b.conflict));
}

/** A binary search: while a region is unreachable, an item may gather hundreds of conflicts and marks. */
function hasMark(marks: readonly { readonly conflict: Dot }[], conflict: Dot): boolean {
  let low = 0;
  let high = marks.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    const order = compareDots((marks[middle] as (typeof marks)[number]).conflict, conflict);
    if (order === 0) return true;
    if (order < 0) low = middle + 1;
    else high = middle;
  }
  return false;
}

function withDot(dots: readonly Dot[] = [], dot: Dot): readonly Dot[] {
  return [...dots, dot].sort(compareDots);
}

function sortedByDot(losers: readonly Loser[]): readonly Loser[] {
  const isSorted = losers.every(
    (loser, place) => place === 0 || compareDots((losers[place - 1] as Loser).dot, loser.dot) <= 0,
  );
  return isSorted ? losers : losers.toSorted((a, b) => compareDots(a.dot, b.dot));
}
