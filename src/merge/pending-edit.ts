/**
 * Concurrent patches of one item, merged place by place.
 *
 * A patch goes back to a *base*: what the item was when it was first patched. All patches of one base count
 * (see apply-write.ts for when they cease to). What they did is kept as pending edits until every region has
 * it. Of edits of one place, or of a place inside another's:
 *
 * - one that had seen another replaces it if it is at the same place or around it, and else goes on top;
 * - of two that had not seen each other the one that ranks higher (`compareWinners`) wins what both touch;
 * - one whose surroundings are no object any more has no effect, but see `PathEdit.makesParents`;
 * - increments do not compete: they add to the value that they had seen, and are lost with it only.
 *
 * Which edits are pending is a function of the set of patches, not of their order, so an edit that lost
 * stays: it may still win when its winner is replaced by somebody who had not seen it.
 */

import { asBuffer, cloneJson, doubleOf, type Json, type JsonObject } from '../base/index.ts';
import { type Dot, sameDot, type VersionVector } from '../causality/index.ts';
import {
  canSetAt,
  hasSeed,
  isAtOrAbove,
  isSamePath,
  type PathEdit,
  removeAt,
  setAt,
  valueAt,
} from '../resource/index.ts';
import { valueInBody } from './body-value.ts';
import { type DeletedSeed, isDivisible, type PendingSeed, seedOf, withSeed } from './creation.ts';
import { exactSum, shownSum, termsOf } from './exact-sum.ts';
import type { Incarnation, Patch, Put } from './operation.ts';
import { PathTree } from './path-tree.ts';

/** A number that patches added to. */
export interface Counter {
  readonly path: readonly string[];
  /** Its exact sum, what it was before the first of them included: see `exactSum`. */
  readonly terms: readonly number[];
  /** The increments in it that are not done (see `withoutDone`): the last of each origin. */
  readonly increments: readonly Dot[];
  readonly makesParents?: true;
  /** Set while the lineage is in parts. `terms` then holds the increments of this part alone. */
  readonly part?: Incarnation;
}

/** A number of the base, increments included. */
interface CountEdit extends Counter {
  readonly kind: 'count';
  readonly base: Dot;
}

/** A place that a patch set or removed. */
export interface PlacedEdit {
  readonly kind: 'placed';
  readonly base: Dot;
  readonly path: readonly string[];
  /** As it was set; undefined when it was removed. */
  readonly value: Json | undefined;
  /** What increments that saw it made of the numbers in it, by place. */
  readonly counters: readonly Counter[];
  readonly dot: Dot;
  /** Place among the edits of its patch. */
  readonly index: number;
  readonly context: VersionVector;
  readonly priority: number | undefined;
  readonly time: number;
  readonly makesParents?: true;
  /** Set while the lineage is in parts; see lineage-parts.ts. */
  readonly part?: Incarnation;
}

export type PendingEdit = PlacedEdit | CountEdit | PendingSeed | DeletedSeed;

/** @internal */
export type PatchPut = Put & { readonly patch: Patch };

/**
 * The pending edits of a base with those of one more patch of it. `baseBody`: the item before, as any write
 * of that base shows it; undefined where none is left, and the patch itself has to tell.
 */
export function withPatch(
  pending: readonly PendingEdit[],
  put: PatchPut,
  baseBody: Uint8Array | undefined,
): readonly PendingEdit[] {
  let next = pending;
  const { base, edits } = put.patch;
  const isInParts = isDivisible(base) && (hasSeed(edits) || seedOf(pending, base) !== undefined);
  const part = isInParts ? put.incarnation : undefined;
  for (const [index, edit] of edits.entries()) {
    if (edit.kind === 'seed') next = withSeed(next, put, edit);
    else if (edit.kind === 'increment') next = withIncrement(next, put, edit, part, baseBody);
    else next = withPlaced(next, put, edit, part, index);
  }
  // In one order everywhere, whatever came first here.
  return next.length < 2 ? next : [...next].sort(compareEdits);
}

/**
 * Whether a patch and another, neither of which had seen the other, did something to one place. Increments of
 * one number are no matter: all of them count.
 */
export function isContested(pending: readonly PendingEdit[], put: PatchPut): boolean {
  const own = pending.filter(({ base }) => sameDot(base, put.patch.base));
  const isNew = (dot: Dot) => !hasSeen(put, dot);
  return put.patch.edits.some(({ kind, path }) => {
    const isTouched = (one: EditPath) => isAtOrAbove(one.path, path) || isAtOrAbove(path, one.path);
    const isCounted = (one: Counter) => isTouched(one) && one.increments.some(isNew);
    return own.some((one) => {
      if (kind === 'seed' || one.kind === 'seed' || one.kind === 'deleted') return false;
      if (one.kind === 'placed' && isNew(one.dot)) return isTouched(one);
      return kind !== 'increment' && (one.kind === 'count' ? [one] : one.counters).some(isCounted);
    });
  });
}

/** @internal By base and place, then by part and write: pending edits stand in this order everywhere. */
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
  // Whoever sets a place had seen the base's number there, so all that was only added to that number is gone.
  const left = pending.filter(
    (one) =>
      !sameDot(one.base, patch.base) ||
      one.part !== part ||
      !isAtOrAbove(path, one.path) ||
      (one.kind === 'placed' && !hasSeen(put, one.dot)),
  );
  const value = edit.kind === 'set' ? edit.value : undefined;
  const placed = { kind: 'placed' as const, base: patch.base, path, value, counters: [], ...inPart(part) };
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
  // The number of the base is out of sight for good once anybody has set the place.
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
  const seed = seedOf(pending, base)?.value;
  let before: Json | undefined;
  if (seed !== undefined) before = valueAt(seed, path);
  else before = baseBody === undefined ? foundBy(put, edit) : valueInBody(baseBody, path);
  const terms = termsOf(before);
  return [...next, { kind: 'count', base, ...increased({ path, terms, increments: [] }, more) }];
}

/** What an increment added to. Those of earlier programs only say what came of it. */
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
  // Its origin saw a number there, in another edit that won; here it has nothing to add to.
  if (!isCountable(before)) return one;
  const known = one.counters.find((counter) => counter.part === part && isSamePath(counter.path, path));
  const terms = part === undefined ? termsOf(before) : [];
  const counter = increased(known ?? { path, terms, increments: [] }, more);
  const counters = one.counters.filter((other) => other !== known);
  return { ...one, counters: [...counters, counter].sort(comparePlaces) };
}

/** The last increment of each origin is enough: whoever has it has those before. */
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

/** A write that is being shown: which pending edits its body already has. */
export interface Shown {
  readonly dot: Dot;
  /** Undefined when it had seen everything. */
  readonly context: VersionVector | undefined;
}

export function isSeenBy(dot: Dot, shown: Shown): boolean {
  return shown.context === undefined || sameDot(dot, shown.dot) || shown.context.covers(dot);
}

export type Ranking = (a: PlacedEdit, b: PlacedEdit) => number;

/** Brings the body of one of several competing patches, as `item`, to what all of them make together. */
export function applyPending(
  item: JsonObject,
  pending: readonly PendingEdit[],
  shown: Shown,
  compare: Ranking,
): void {
  const survivors = survivorsOf(pending, compare);
  const fresh = placedOf(pending).filter(({ dot }) => !isSeenBy(dot, shown));
  // New edits may have replaced what the body shows in their place, even those that lose: then what is around
  // them, and beats them, is put there again. Beside all that, what it may uncover. Nothing else: it would
  // get back the order of its members, but only where it was not collected yet.
  const [surviving, byPlace] = [new Set(survivors), new PathTree(survivors)];
  const around = fresh
    .filter((one) => !surviving.has(one))
    .flatMap((one) => byPlace.atOrAbove(one.path).filter((over) => beats(over, one, compare)));
  const places = new PathTree(new Set([...fresh, ...around]));
  const due = survivors.filter(({ path }) => places.atOrAbove(path).length > 0);
  for (const { path, value, makesParents } of due.sort(compareOrder)) {
    if (!canSetAt(item, path, makesParents)) continue;
    if (value === undefined) removeAt(item, path);
    else setAt(item, path, cloneJson(value));
  }
  // Also where nothing is new: the origin of the body added up in its own order, and rounded on the way.
  for (const { path, terms, makesParents } of shownCounters(pending, survivors)) {
    if (canSetAt(item, path, makesParents) && isCountable(valueAt(item, path))) {
      setAt(item, path, shownSum(terms));
    }
  }
}

function isCountable(value: Json | undefined): boolean {
  return value === undefined || doubleOf(value) !== undefined;
}

/** What is counted in the base, and in its surviving edits that are `chosen`, unless another hides it. */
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

/** The edits that nothing beats. */
function survivorsOf(pending: readonly PendingEdit[], compare: Ranking): PlacedEdit[] {
  const placed = placedOf(pending);
  placed.sort((a, b) => a.path.length - b.path.length || compare(b, a));
  const survivors = new PathTree<PlacedEdit>();
  return placed.filter((edit) => {
    if (survivors.atOrAbove(edit.path).some((over) => beats(over, edit, compare))) return false;
    survivors.add(edit);
    return true;
  });
}

/** `over` is at the place of `edit` or around it. */
function beats(over: PlacedEdit, edit: PlacedEdit, compare: Ranking): boolean {
  return !isSeenBy(over.dot, edit) && compare(over, edit) > 0;
}

function placedOf(pending: readonly PendingEdit[]): PlacedEdit[] {
  return pending.filter((one) => one.kind === 'placed');
}

/** From the outside in, and then an order that goes with causality whatever the clocks say. */
function compareOrder(a: PlacedEdit, b: PlacedEdit): number {
  return (
    a.path.length - b.path.length ||
    // Later edits knew of more writes.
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
 * The pending edits of one base without what is done: see `collect`. `isDone`: stable, and seen by every
 * sibling, so that nobody can come who had not seen it. `isShown`: whether every sibling's body says the
 * counter to the last bit, or does not show it.
 *
 * What is left depends on the set of patches and on what is done, but not on what was collected before. So
 * whoever comes after an edit was dropped finds the same pending edits as where it was not:
 *
 * - an edit stays with what it may still beat, and inside what stays: put there again, that would bury it;
 * - whoever comes later has seen an edit that is done: it can only go on top, or replace it;
 * - increments that are not done outlive the edit in which they count, as counts of the base.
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
  for (let size = -1; size !== open.size; ) {
    size = open.size;
    for (const edit of placed) if (!open.has(edit) && hasToStay(edit)) open.add(edit);
  }
  return open;
}
