/**
 * Merges concurrent patches of one item, path by path.
 *
 * A patch descends from a *merge base*: the item as it was when it was first patched. All patches of one base
 * take effect (see apply-write.ts for the exceptions). Their edits are kept as *pending edits* until every
 * region has them. For edits of the same path, or of nested paths:
 *
 * - An edit that has seen another replaces it if its path is the same or encloses it, and else applies on
 *   top.
 * - Of two concurrent edits, the one that ranks higher (`compareWinners`) wins where they overlap.
 * - An edit whose parent is no longer an object has no effect, but see `PathEdit.makesParents`.
 * - Concurrent appends to one array all stay, if one of them wins it (appends.ts).
 * - Increments do not compete: they add to the value that they saw, and are lost only with that value.
 *
 * The pending edits are a function of the set of patches, not of their order. So a losing edit stays: it may
 * still win if its winner is replaced by a patch that had not seen the loser.
 */

import { asBuffer, cloneJson, doubleOf, type Json, type JsonObject } from '../base/index.ts';
import { type Dot, sameDot, type VersionVector } from '../causality/index.ts';
import {
  canSetAt,
  hasInitialValue,
  INITIAL_VALUE,
  isAtOrAbove,
  isSamePath,
  type PathEdit,
  removeAt,
  setAt,
  valueAt,
} from '../resource/index.ts';
import { asWinner } from './appends.ts';
import { valueInBody } from './body-value.ts';
import { initialValueOf, isDivisible, RANKED_BASE, withInitialValue } from './creation.ts';
import type { CountEdit, Counter, PendingEdit, PlacedEdit } from './edit-kinds.ts';
import { exactSum, shownSum, termsOf } from './exact-sum.ts';
import type { Incarnation, PatchPut, Put } from './operation.ts';
import { PathTree } from './path-tree.ts';

/**
 * Adds the edits of one more patch to the pending edits. `baseBody` is the item before the patch, from any
 * write of that base. If none is left it is undefined, and increments use the value that they recorded.
 */
export function withPatch(
  pending: readonly PendingEdit[],
  put: PatchPut,
  baseBody: Uint8Array | undefined,
): readonly PendingEdit[] {
  let next = pending;
  const { base, edits } = put.patch;
  const isInParts =
    (isDivisible(base) || sameDot(base, RANKED_BASE)) &&
    (hasInitialValue(edits) || initialValueOf(pending, base) !== undefined);
  const part = isInParts ? put.incarnation : undefined;
  for (const [index, edit] of edits.entries()) {
    if (edit.kind === INITIAL_VALUE) next = withInitialValue(next, put, edit);
    else if (edit.kind === 'increment') next = withIncrement(next, put, edit, part, baseBody);
    else next = withPlaced(next, put, edit, part, index);
  }
  // Sort, so that all regions have the same order whatever the arrival order.
  return next.length < 2 ? next : [...next].sort(compareEdits);
}

/**
 * Whether the patch and a concurrent one edit overlapping paths. Increments of one number do not conflict,
 * because all of them take effect.
 */
export function isContested(pending: readonly PendingEdit[], put: PatchPut): boolean {
  const own = pending.filter(({ base }) => sameDot(base, put.patch.base));
  const isNew = (dot: Dot) => !hasSeen(put, dot);
  return put.patch.edits.some(({ kind, path }) => {
    const isTouched = (one: EditPath) => isAtOrAbove(one.path, path) || isAtOrAbove(path, one.path);
    const isCounted = (one: Counter) => isTouched(one) && one.increments.some(isNew);
    return own.some((one) => {
      if (kind === INITIAL_VALUE || one.kind === INITIAL_VALUE || one.kind === 'deleted') return false;
      if (one.kind === 'placed' && isNew(one.dot)) return isTouched(one);
      return kind !== 'increment' && (one.kind === 'count' ? [one] : one.counters).some(isCounted);
    });
  });
}

/** @internal The canonical order of pending edits: by base and path, then by part and write. */
export function compareEdits(a: PendingEdit, b: PendingEdit): number {
  const byPlace = a.base.origin - b.base.origin || a.base.n - b.base.n || comparePlaces(a, b);
  if (byPlace !== 0 || a.kind !== 'placed' || b.kind !== 'placed') return byPlace;
  return a.dot.origin - b.dot.origin || a.dot.n - b.dot.n || a.index - b.index;
}

function hasSeen(put: Put, dot: Dot): boolean {
  return put.context.covers(dot) || sameDot(put.dot, dot);
}

function withPlaced(
  pending: readonly PendingEdit[],
  put: PatchPut,
  edit: Extract<PathEdit, { kind: 'set' | 'remove' }>,
  part: Incarnation | undefined,
  index: number,
): readonly PendingEdit[] {
  const { dot, context, priority, time, patch } = put;
  const { path } = edit;
  // A set replaces the base's number at its path, so the increments of that number are dropped too.
  const left = pending.filter(
    (one) =>
      !sameDot(one.base, patch.base) ||
      one.part !== part ||
      !isAtOrAbove(path, one.path) ||
      (one.kind === 'placed' && !hasSeen(put, one.dot)),
  );
  const value = edit.kind === 'set' ? edit.value : undefined;
  const placed = { kind: 'placed' as const, base: patch.base, path, value, counters: [], ...inPart(part) };
  if (edit.kind === 'set' && edit.tail !== undefined) Object.assign(placed, { tail: edit.tail });
  return [...left, makingParents({ ...placed, dot, index, context, priority, time }, edit.makesParents)];
}

function withIncrement(
  pending: readonly PendingEdit[],
  put: PatchPut,
  edit: Extract<PathEdit, { kind: 'increment' }>,
  part: Incarnation | undefined,
  baseBody: Uint8Array | undefined,
): readonly PendingEdit[] {
  const { base } = put.patch;
  const { path, by } = edit;
  const more = { path, by, dot: put.dot, makesParents: edit.makesParents, part };
  let isReplaced = false;
  const next = pending.map((one) => {
    if (one.kind !== 'placed' || !sameDot(one.base, base) || !isAtOrAbove(one.path, path)) return one;
    isReplaced ||= one.part === part;
    return hasSeen(put, one.dot) ? withIncrementInside(one, more) : one;
  });
  // Once any patch has set the path, the base's number can never be visible again.
  if (isReplaced) return next;
  const place = next.findIndex(
    (one) =>
      one.kind === 'count' && sameDot(one.base, base) && one.part === part && isSamePath(one.path, path),
  );
  const known = next[place];
  if (known?.kind === 'count') {
    next[place] = { ...known, ...increased(known, more) };
    return next;
  }
  if (part !== undefined)
    return [...next, { kind: 'count', base, ...increased({ path, terms: [], increments: [] }, more) }];
  const initial = initialValueOf(pending, base)?.value;
  let before: Json | undefined;
  if (initial !== undefined) before = valueAt(initial, path);
  else before = baseBody === undefined ? foundBy(put, edit) : valueInBody(baseBody, path);
  const terms = termsOf(before);
  return [...next, { kind: 'count', base, ...increased({ path, terms, increments: [] }, more) }];
}

/** The value to which an increment added. The older stored form has only the result. */
function foundBy({ body }: PatchPut, { path, by, from }: Extract<PathEdit, { kind: 'increment' }>): Json {
  if (from !== undefined) return from;
  const after = valueAt(JSON.parse(asBuffer(body).toString('utf8')) as Json, path);
  return typeof after === 'number' ? after - Number(by) : 0;
}

/** Adds `by` to the number at `path`: part of the patch `dot`. */
interface Increment {
  readonly path: readonly string[];
  readonly by: Json;
  readonly dot: Dot;
  readonly makesParents: true | undefined;
  readonly part: Incarnation | undefined;
}

function withIncrementInside(one: PlacedEdit, more: Increment): PlacedEdit {
  const { path, part } = more;
  const before = one.value === undefined ? undefined : valueAt(one.value, path.slice(one.path.length));
  // The origin saw a number here in another, winning edit. This edit has no number to add to.
  if (!isCountable(before)) return one;
  const known = one.counters.find((counter) => counter.part === part && isSamePath(counter.path, path));
  const terms = part === undefined ? termsOf(before) : [];
  const counter = increased(known ?? { path, terms, increments: [] }, more);
  const counters = one.counters.filter((other) => other !== known);
  return { ...one, counters: [...counters, counter].sort(comparePlaces) };
}

/** Keeps only the last increment of each origin: a region that has it also has the earlier ones. */
function increased(counter: Counter, { by, dot, makesParents, part }: Increment): Counter {
  const others = counter.increments.filter((one) => one.origin !== dot.origin);
  const increments = [...others, dot].sort((a, b) => a.origin - b.origin);
  const next = { path: counter.path, terms: exactSum([...counter.terms, ...termsOf(by)]), increments };
  return makingParents({ ...next, ...inPart(part) }, makesParents ?? counter.makesParents);
}

/** @internal Leaves an undefined part out, so that equal states are equal objects. */
export function inPart(part: Incarnation | undefined): Pick<Counter, 'part'> {
  return part === undefined ? {} : { part };
}

/** @internal Leaves an unset flag out, so that equal states are equal objects. */
export function makingParents<T extends object>(edit: T, makesParents: boolean | undefined): T {
  return makesParents ? { ...edit, makesParents } : edit;
}

/** The write whose body a merge starts from. It tells which pending edits that body already includes. */
export interface Shown {
  readonly dot: Dot;
  /** Undefined if the write has seen every edit. */
  readonly context: VersionVector | undefined;
}

export function isSeenBy(dot: Dot, shown: Shown): boolean {
  return shown.context === undefined || sameDot(dot, shown.dot) || shown.context.covers(dot);
}

export type Ranking = (a: PlacedEdit, b: PlacedEdit) => number;

/** Turns `item`, the body of one of several concurrent patches, into the merged result of all of them. */
export function applyPending(
  item: JsonObject,
  pending: readonly PendingEdit[],
  shown: Shown,
  compare: Ranking,
): void {
  const survivors = survivorsOf(pending, compare);
  const fresh = placedOf(pending).filter(({ dot }) => !isSeenBy(dot, shown));
  // Reapply the surviving edits at or below a path that a new edit touches. A new edit that loses may still
  // have replaced what the body shows, so the enclosing edit that beats it is reapplied too. Reapply nothing
  // else: that would restore the order of members only in regions that have not collected the edit yet.
  const [surviving, byPlace] = [new Set(survivors), new PathTree(survivors)];
  const around = fresh
    .filter((one) => !surviving.has(one))
    .flatMap((one) => byPlace.atOrAbove(one.path).filter((over) => beats(over, one, compare)));
  const places = new PathTree(new Set([...fresh, ...around]));
  const due = survivors.filter(({ path }) => places.atOrAbove(path).length > 0);
  for (const edit of due.sort(compareOrder)) {
    const { path, makesParents } = edit;
    if (!canSetAt(item, path, makesParents)) continue;
    const { value } = asWinner(edit, pending);
    if (value === undefined) removeAt(item, path);
    else setAt(item, path, cloneJson(value));
  }
  // Set counters even if no edit is new: the body's origin added in its own order, with its own rounding.
  for (const { path, terms, makesParents } of shownCounters(pending, survivors)) {
    if (canSetAt(item, path, makesParents) && isCountable(valueAt(item, path))) {
      setAt(item, path, shownSum(terms));
    }
  }
}

function isCountable(value: Json | undefined): boolean {
  return value === undefined || doubleOf(value) !== undefined;
}

/** The counters of the base and of the `chosen` surviving edits, except those that a deeper edit hides. */
function shownCounters(
  pending: readonly PendingEdit[],
  survivors: readonly PlacedEdit[],
  chosen: (edit: PlacedEdit) => boolean = () => true,
): CountEdit[] {
  const counts = pending.filter((one) => one.kind === 'count');
  let byPlace: PathTree<PlacedEdit> | undefined;
  for (const edit of survivors.filter(chosen)) {
    for (const counter of edit.counters) {
      byPlace ??= new PathTree(survivors);
      if (byPlace.atOrAbove(counter.path).some(({ path }) => path.length > edit.path.length)) continue;
      counts.push({ kind: 'count', base: edit.base, ...counter });
    }
  }
  return counts.sort(comparePlaces);
}

/** @internal The edits that nothing beats. */
export function survivorsOf(pending: readonly PendingEdit[], compare: Ranking): PlacedEdit[] {
  const placed = placedOf(pending);
  placed.sort((a, b) => a.path.length - b.path.length || compare(b, a));
  const survivors = new PathTree<PlacedEdit>();
  return placed.filter((edit) => {
    if (survivors.atOrAbove(edit.path).some((over) => beats(over, edit, compare))) return false;
    survivors.add(edit);
    return true;
  });
}

/**
 * Whether `over`, whose path equals or encloses that of `edit`, is concurrent with `edit` and outranks it.
 */
function beats(over: PlacedEdit, edit: PlacedEdit, compare: Ranking): boolean {
  return !isSeenBy(over.dot, edit) && compare(over, edit) > 0;
}

function placedOf(pending: readonly PendingEdit[]): PlacedEdit[] {
  return pending.filter((one) => one.kind === 'placed');
}

/** Outer paths first, and then an order that respects causality whatever the clocks say. */
function compareOrder(a: PlacedEdit, b: PlacedEdit): number {
  return (
    a.path.length - b.path.length ||
    // A causally later edit has a larger context.
    a.context.total() - b.context.total() ||
    a.dot.origin - b.dot.origin ||
    a.dot.n - b.dot.n ||
    a.index - b.index
  );
}

type EditPath = Pick<Counter, 'path' | 'part'>;

/** @internal By path, then by part. */
export function comparePlaces(a: EditPath, b: EditPath): number {
  const [one, other] = [JSON.stringify(a.path), JSON.stringify(b.path)];
  return one < other ? -1 : one === other ? (a.part ?? 0) - (b.part ?? 0) : 1;
}

/**
 * Drops the pending edits of one base that are *done*; see `collect`. `isDone` means stable and seen by every
 * sibling, so that every future write has seen it. `isShown` means that every sibling's body has the
 * counter's exact value, or does not show the counter.
 *
 * The result depends on the set of patches and on what is done, but not on earlier collections. So a later
 * patch finds the same pending edits whether or not a region has dropped an edit:
 *
 * - A done edit stays while it may still beat an edit that stays. It also stays inside an edit that stays,
 *   which would otherwise overwrite it when reapplied.
 * - A later patch has seen every done edit, so it can only replace that edit or apply on top of it.
 * - Increments that are not done outlive the edit that holds their counter, and become counters of the base.
 */
export function withoutDone(
  pending: readonly PendingEdit[],
  isDone: (dot: Dot) => boolean,
  isShown: (counter: Counter) => boolean,
  compare: Ranking,
): readonly PendingEdit[] {
  const open = openEdits(placedOf(pending), isDone);
  const withUndone = <T extends Counter>(counter: T): T => {
    const increments = counter.increments.filter((dot) => !isDone(dot));
    return increments.length === counter.increments.length ? counter : { ...counter, increments };
  };
  const left: PendingEdit[] = [];
  for (const edit of open) left.push({ ...edit, counters: edit.counters.map(withUndone) });
  const counts = shownCounters(pending, survivorsOf(pending, compare), (edit) => !open.has(edit));
  for (const count of counts.map(withUndone)) {
    if (count.increments.length > 0 || !isShown(count)) left.push(count);
  }
  return left.sort(compareEdits);
}

/** The edits that are not done, and those that have to stay with them. */
function openEdits(placed: readonly PlacedEdit[], isDone: (dot: Dot) => boolean): Set<PlacedEdit> {
  const open = new Set(placed.filter(({ dot }) => !isDone(dot)));
  const hasToStay = (edit: PlacedEdit) => {
    for (const other of open) {
      if (isAtOrAbove(other.path, edit.path)) return true;
      if (isAtOrAbove(edit.path, other.path) && !isSeenBy(edit.dot, other)) return true;
    }
    return false;
  };
  for (let size = -1; size !== open.size;) {
    size = open.size;
    for (const edit of placed) if (!open.has(edit) && hasToStay(edit)) open.add(edit);
  }
  return open;
}
