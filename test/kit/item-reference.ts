import type { Json, JsonObject } from '../../src/base/index.ts';
import type { Dot } from '../../src/causality/index.ts';
import { exactSum, type ItemOperation, type Loser, type Patch, type Put } from '../../src/merge/index.ts';
import { ownTtl, type PathEdit } from '../../src/resource/index.ts';

/**
 * The specification of one item: no state and no order, just the set of operations that a region has. Written
 * apart from the product, so that the same mistake would have to be made twice.
 */
export interface ReferenceItem {
  /** The strongest of the puts that make the visible item. */
  readonly put: Put;
  /** All of them, when concurrent patches make it together, and then the item without system properties. */
  readonly merged: { readonly puts: readonly Put[]; readonly item: JsonObject } | undefined;
}

type PatchPut = Put & { readonly patch: Patch };

export function referenceVisible(known: readonly ItemOperation[]): ReferenceItem | undefined {
  return referenceOf(maximalPuts(known), known);
}

/** What people and procedures are shown of an item. `isSuppressed`: it lost its unique values to others. */
export function referenceConflicts(known: readonly ItemOperation[], isSuppressed = false): Loser[] {
  const isOpen = openIn(known);
  const maximal = maximalPuts(known);
  const visible = isSuppressed ? undefined : referenceOf(maximal, known);
  const losers: Loser[] = [];
  for (const one of known) if (isWrite(one)) losers.push(...(one.losers ?? []));
  for (const put of maximal) {
    // Patches that make the item together have not lost.
    if (put === visible?.put || visible?.merged?.puts.includes(put) === true || put.keeps !== true) continue;
    losers.push(loserOf(put, put.incarnation !== visible?.put.incarnation));
  }
  const dead = endedIn(known);
  for (const one of known) {
    if (one.kind !== 'put' || one.contestsDeletes !== true || !dead.has(one.incarnation)) continue;
    if (!isCovered(one, known)) losers.push({ ...loserOf(one, false), isTombstone: true });
  }
  const referred = known.flatMap((one) => (one.kind === 'refer' ? one.conflicts : []));
  const byName = new Map<string, Loser>();
  for (const loser of losers.filter(isOpen)) {
    const name = `${loser.dot.origin}.${loser.dot.n}`;
    const all = [loser, ...[byName.get(name) ?? []].flat()];
    const isReferred = all.some((one) => one.isReferred) || referred.some((dot) => isSame(dot, loser.dot));
    byName.set(name, {
      ...loser,
      isCreate: all.some((one) => one.isCreate),
      ...(isReferred ? { isReferred } : {}),
      ...(all.some((one) => one.isTombstone) ? { isTombstone: true } : {}),
    });
  }
  return [...byName.values()].sort((a, b) => a.dot.origin - b.dot.origin || a.dot.n - b.dot.n);
}

function loserOf({ dot, time, incarnation, body }: Put, isCreate: boolean): Loser {
  return { dot, time, incarnation, isCreate, body };
}

/** Verdicts on conflicts replace nothing. */
function isWrite(one: ItemOperation): one is Exclude<ItemOperation, { kind: 'settle' | 'refer' }> {
  return one.kind !== 'settle' && one.kind !== 'refer';
}

function isCovered({ dot }: Put, known: readonly ItemOperation[]): boolean {
  return known.some((other) => isWrite(other) && other.context.covers(dot));
}

function endedIn(known: readonly ItemOperation[]): Set<number> {
  return new Set(known.flatMap((one) => (one.kind === 'delete' ? one.incarnations : [])));
}

/** Whether nobody has settled a write. */
function openIn(known: readonly ItemOperation[]): (one: { readonly dot: Dot }) => boolean {
  const settled = known.flatMap((one) => (one.kind === 'settle' ? one.conflicts : []));
  return ({ dot }) => !settled.some((other) => isSame(other, dot));
}

/** The puts that compete for the item. */
function maximalPuts(known: readonly ItemOperation[]): Put[] {
  const dead = endedIn(known);
  const isOpen = openIn(known);
  return known.filter(
    (put) => put.kind === 'put' && !dead.has(put.incarnation) && isOpen(put) && !isCovered(put, known),
  ) as Put[];
}

/** The same, for who keeps the maximal puts himself. */
export function referenceOf(
  maximal: readonly Put[],
  known: readonly ItemOperation[],
): ReferenceItem | undefined {
  const [only] = maximal;
  if (only !== undefined && maximal.length === 1 && hasSeenItsKind(only, known))
    return { put: only, merged: undefined };
  const lineages = new Map(maximal.map((put) => [put, lineageOf(put, known)]));
  const merging = maximal.filter((put) => lineages.get(put) !== undefined);
  let best: Put | undefined;
  for (const put of maximal) {
    if (merging.includes(put) && merging.some((other) => yields(put, other))) continue;
    if (best === undefined || beats(put, best)) best = put;
  }
  if (best === undefined) return undefined;
  const lineage = lineages.get(best) ?? [];
  // The latest first: they have seen most.
  const puts = lineage.filter(
    ({ dot }) => lineage.findLast(({ context }) => context.covers(dot)) === undefined,
  );
  const creates = lineage.filter(isCreate).sort((a, b) => (beats(a, b) ? -1 : 1));
  const winner = creates.find((one) => maximal.some(({ incarnation }) => incarnation === one.incarnation));
  const losers = creates.filter((one) => one !== winner);
  if (winner !== undefined && puts.some((put) => put !== best && !losers.includes(put))) {
    const item = replay(withoutSystem(winner), editsOnWinner(editsOf(lineage), winner));
    return { put: { ...best, incarnation: winner.incarnation, ttl: ownTtl(item) }, merged: { puts, item } };
  }
  const root = known.find((one) => one.kind === 'put' && puts.length > 1 && isBaseOf(one, best));
  if (root?.kind !== 'put') return { put: best, merged: undefined };
  return { put: best, merged: { puts, item: replay(withoutSystem(root), editsOf(lineage)) } };
}

/** Under a resolution path, concurrent creates and their patches are one lineage, whose base is no write. */
function isCreate({ patch }: Put): boolean {
  return patch?.edits[0]?.kind === 'seed';
}

/** Appends go to the winning create's arrays. Other edits of the losers must outrank its values. */
function editsOnWinner(all: readonly Edit[], winner: Put): Edit[] {
  const item = withoutSystem(winner);
  const isPlaced = ({ edit }: Edit) => edit.kind !== 'increment';
  const isReplaced = (one: Edit, over: Edit) =>
    isPlaced(over) && over.by.incarnation === one.by.incarnation && isAbove(over, one);
  const placed = all.filter(
    (one) => isPlaced(one) && !all.some((over) => isReplaced(one, over) && hasSeen(over, one)),
  );
  const kept = placed.flatMap((one) => {
    const { path, value, tail } = one.edit;
    const own = one.by.incarnation === winner.incarnation ? undefined : path.reduce(member, item);
    const isAssigned = placed.some((over) => isAbove(over, one) && !isAbove(one, over) && hasSeen(one, over));
    if (!Array.isArray(own) || isAssigned || !tail?.every(({ count }) => count > 0))
      return own === undefined || beats(one.by, winner) ? one : [];
    const added = value.slice(-tail.reduce((sum, { count }) => sum + count, 0));
    return { ...one, edit: { ...one.edit, value: [...own, ...added] } };
  });
  const counts = (one: Edit) =>
    kept.some((over) => isAbove(over, one)) || !placed.some((over) => isReplaced(one, over));
  return [...kept, ...all.filter((one) => !isPlaced(one) && counts(one))];
}

/** Whether no other patch of its base can be merged with it: so it is nearly always, and soon told. */
function hasSeenItsKind(put: Put, known: readonly ItemOperation[]): boolean {
  if (put.patch === undefined) return true;
  const { base } = put.patch;
  const isOfBase = (one: ItemOperation) =>
    one.kind === 'put' && one.patch !== undefined && isSame(one.patch.base, base);
  return known.every((one) => one === put || !isOfBase(one) || put.context.covers(one.dot));
}

/** Of two patches that had each seen the other's base, that of the higher base goes on. */
export function yields({ patch, context }: Put, to: Put): boolean {
  if (patch === undefined || to.patch === undefined) return false;
  const [own, other] = [patch.base, to.patch.base];
  return (
    context.covers(other) &&
    (own.origin === 0 || to.context.covers(own)) &&
    (own.origin - other.origin || own.n - other.n) < 0
  );
}

function isBaseOf({ dot }: Put, { patch }: Put): boolean {
  return patch !== undefined && isSame(dot, patch.base);
}

/** Higher number, then any number before none, then later time, higher origin, higher n. */
export function beats(a: Put, b: Put): boolean {
  const [p, q] = [a.priority ?? Number.NEGATIVE_INFINITY, b.priority ?? Number.NEGATIVE_INFINITY];
  if (p !== q) return p > q;
  if (a.time !== b.time) return a.time > b.time;
  return a.dot.origin !== b.dot.origin ? a.dot.origin > b.dot.origin : a.dot.n > b.dot.n;
}

interface Edit {
  readonly by: PatchPut;
  readonly index: number;
  readonly edit: PathEdit;
}

/**
 * The patches that `put` merges with, itself included: those of its base that have seen every whole write.
 * Undefined when it is none of them, or when they are in conflict.
 */
function lineageOf(put: Put, known: readonly ItemOperation[]): PatchPut[] | undefined {
  const base = put.patch?.base;
  if (base === undefined) return undefined;
  // The last of each origin is enough: whoever has it has those before.
  const wholes = new Map<number, Dot>();
  for (const one of known) {
    if (one.kind !== 'put' || one.patch !== undefined) continue;
    if (one.dot.n > (wholes.get(one.dot.origin)?.n ?? 0)) wholes.set(one.dot.origin, one.dot);
  }
  const dots = [...wholes.values()];
  // A lineage of creates also ends at the delete of any incarnation, and at a create that has seen it.
  const deletes = base.origin === 0 ? known.filter(({ kind }) => kind === 'delete') : [];
  const creates = base.origin === 0 ? known.filter(isCreate) : [];
  const ended = endedIn(deletes);
  const hasSeenAll = ({ context, dot: own }: Put) =>
    dots.every((dot) => context.covers(dot)) &&
    !creates.some((create) => create.context.covers(own)) &&
    endedIn(deletes.filter(({ dot }) => context.covers(dot))).size === ended.size;
  if (!hasSeenAll(put)) return undefined;
  const lineage = known.filter(
    (one): one is PatchPut =>
      one.kind === 'put' && one.patch !== undefined && isSame(one.patch.base, base) && hasSeenAll(one),
  );
  if (!lineage.some(({ keeps }) => keeps === true)) return lineage;
  // Somebody is to decide where two did something to one place, and so to see each as it was written.
  const edits = editsOf(lineage);
  const placed = edits.filter(({ edit }) => edit.kind !== 'increment');
  return placed.some((one) => edits.some((other) => isContested(one, other))) ? undefined : lineage;
}

function editsOf(lineage: readonly PatchPut[]): Edit[] {
  return lineage
    .filter((put) => !isCreate(put))
    .flatMap((by) => by.patch.edits.map((edit, index): Edit => ({ by, index, edit })));
}

function hasSeen(later: Edit, earlier: Edit): boolean {
  return later.by === earlier.by ? later.index > earlier.index : later.by.context.covers(earlier.by.dot);
}

function isContested(one: Edit, other: Edit): boolean {
  if (one.by === other.by || hasSeen(one, other) || hasSeen(other, one)) return false;
  return isAbove(one, other) || isAbove(other, one);
}

function isAbove(over: Edit, under: Edit): boolean {
  const [a, b] = [over.edit.path, under.edit.path];
  return a.length <= b.length && a.every((name, place) => name === b[place]);
}

function replay(item: JsonObject, edits: readonly Edit[]): JsonObject {
  const placed = edits.filter(({ edit }) => edit.kind !== 'increment');
  const increments = edits.filter(({ edit }) => edit.kind === 'increment');
  for (const one of increments) if (!placed.some((over) => isAbove(over, one))) add(item, [], one);
  const maximal = placed.filter((one) => !placed.some((other) => hasSeen(other, one) && isAbove(other, one)));
  maximal.sort((a, b) => a.edit.path.length - b.edit.path.length || (beats(a.by, b.by) ? -1 : 1));
  const winners: Edit[] = [];
  for (const one of maximal) {
    const isBeaten = winners.some(
      (over) => isAbove(over, one) && !hasSeen(one, over) && over.by !== one.by && beats(over.by, one.by),
    );
    if (!isBeaten) winners.push(one);
  }
  for (const one of winners) {
    const holder: JsonObject =
      one.edit.kind === 'set' ? { value: structuredClone(withAppends(one, maximal)) } : {};
    for (const more of increments) {
      if (isAbove(one, more) && hasSeen(more, one)) add(holder, one.edit.path, more);
    }
    place(item, one.edit.path, holder.value);
  }
  return item;
}

/** A winning append also gets the elements that its rivals appended, and that it had not seen. */
function withAppends(winner: Edit, maximal: readonly Edit[]): Json {
  const split = ({ edit: { value, tail } }) => {
    const head = [...value];
    return {
      head,
      parts: tail.toReversed().map((part) => ({ ...part, added: head.splice(head.length - part.count) })),
    };
  };
  if (winner.edit.tail === undefined) return winner.edit.value;
  const { head, parts } = split(winner);
  for (const rival of maximal.filter((one) => one.edit.tail && isAbove(one, winner) && isAbove(winner, one)))
    for (const part of split(rival).parts)
      if (!winner.by.context.covers(part.dot) && !parts.some(({ dot }) => isSame(dot, part.dot)))
        parts.push(part);
  parts.sort((a, b) => a.turn - b.turn || a.dot.origin - b.dot.origin);
  return [...head, ...parts.flatMap(({ added }) => added)];
}

/** Adds to the number below `value` of a holder, or of the item itself when there is no `from`. */
function add(holder: JsonObject, from: readonly string[], { edit }: Edit): void {
  if (edit.kind !== 'increment') return;
  const inside = [...(from.length > 0 ? ['value'] : []), ...edit.path.slice(from.length)];
  const parent = inside.slice(0, -1).reduce<Json | undefined>(member, holder);
  const old = member(parent, inside.at(-1) ?? '');
  if (!isObject(parent) || (old !== undefined && typeof old !== 'number')) return;
  const name = inside.at(-1) ?? '';
  let ofParent = sums.get(parent);
  if (ofParent === undefined) {
    ofParent = new Map();
    sums.set(parent, ofParent);
  }
  const terms = [...(ofParent.get(name) ?? [old ?? 0]), edit.by];
  ofParent.set(name, terms);
  parent[name] = exactSum(terms)[0] ?? 0;
}

/** What was added so far, by object and member: rounding must not depend on the order. */
const sums = new WeakMap<JsonObject, Map<string, number[]>>();

function member(value: Json | undefined, name: string): Json | undefined {
  return isObject(value) ? value[name] : undefined;
}

function isObject(value: Json | undefined): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Nothing where there is no object around the place. */
function place(item: JsonObject, path: readonly string[], value: Json | undefined): void {
  const parent = path.slice(0, -1).reduce<Json | undefined>(member, item);
  const name = path.at(-1) ?? '';
  if (!isObject(parent)) return;
  if (value === undefined) delete parent[name];
  else parent[name] = value;
}

export function withoutSystem({ body }: Pick<Put, 'body'>): JsonObject {
  const item = JSON.parse(Buffer.from(body).toString()) as JsonObject;
  for (const name of ['_rid', '_self', '_etag', '_attachments', '_ts']) delete item[name];
  return item;
}

function isSame(a: Dot, b: Dot): boolean {
  return a.origin === b.origin && a.n === b.n;
}
