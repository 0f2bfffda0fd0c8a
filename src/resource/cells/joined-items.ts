/**
 * Joins the stored versions of a row, and decodes little more than the cells in which they differ.
 *
 * A *shared run* is a sequence of a collection's cells that every version spells alike. All versions have
 * these cells, so the join has them too, and nothing between them. Only the first, the run's *anchor*, takes
 * part in the join. The bytes of the others are cut out before it, and put back behind the anchor afterwards.
 */
import {
  isHeavy,
  type JsonObject,
  parseSteps,
  type Steps,
  skimAhead,
  stringifyJson,
  stringifySteps,
} from '../../base/index.ts';
import { type CellRow, joinRowSteps, setsOf } from './cell-row.ts';
import { type ElementCursor, layoutOf, type RowLayout } from './element-cursor.ts';
import { decodeRowSteps, encodeRowSteps } from './row-item.ts';

/** A smaller row is decoded whole. */
const CUT_BYTES_MIN = 1_024;
const CELLS_PER_STEP = 512;

export interface JoinedItem {
  /** Without system properties. */
  readonly text: Buffer;
  /** It may lack cells, but none that `retentionOf` depends on. If it expires, it lacks none. */
  readonly row: CellRow;
  /** The `_rid` and `_self` of the first version. */
  readonly links: { readonly rid: unknown; readonly self: unknown };
}

/** Replaces the bytes from `from` to `to`. */
interface Splice {
  readonly from: number;
  to: number;
  readonly bytes?: Buffer;
}

/** A shared run behind its anchor, in one version. Each member has its comma before it. */
interface Tail {
  readonly cells: Splice;
  readonly values: Splice;
}

/** By the key of the anchor, the tail in each version. */
type Runs = Map<string, readonly Tail[]>;

/** The same text as `joinWholeSteps` gives. */
export function* joinItemSteps(bodies: readonly Buffer[]): Steps<JoinedItem> {
  const mayCut = bodies.every(({ length }) => length >= CUT_BYTES_MIN);
  return (mayCut ? yield* joinCutSteps(bodies) : undefined) ?? (yield* joinWholeSteps(bodies));
}

export function* joinWholeSteps(bodies: readonly Buffer[]): Steps<JoinedItem> {
  const items: JsonObject[] = [];
  const rows: CellRow[] = [];
  for (const body of bodies) items.push(yield* parseSteps(body));
  for (const item of items) rows.push(yield* decodeRowSteps(item));
  const { _rid: rid, _self: self } = items[0] as JsonObject;
  let row = rows[0] as CellRow;
  for (const other of rows.slice(1)) row = yield* joinRowSteps(row, other);
  const joined = yield* encodeRowSteps(row);
  const text = isHeavy(joined)
    ? yield* stringifySteps(joined, stringifyJson)
    : Buffer.from(stringifyJson(joined));
  return { text, row, links: { rid, self } };
}

function* layoutSteps(text: Buffer): Steps<RowLayout> {
  yield* skimAhead(text);
  return layoutOf(text);
}

const haveSameDefaults = (a: RowLayout, b: RowLayout): boolean => a.time === b.time && a.expiry === b.expiry;

/** Undefined if the versions have to be joined whole. */
function* joinCutSteps(bodies: readonly Buffer[]): Steps<JoinedItem | undefined> {
  const layouts: RowLayout[] = [];
  for (const body of bodies) layouts.push(yield* layoutSteps(body));
  const first = layouts[0] as RowLayout;
  const bareExpiry = layouts.every((one) => haveSameDefaults(one, first)) ? (first.expiry ?? 0) : undefined;
  const columns = new Map<string, Runs>();
  for (const column of first.collections.keys()) {
    const cursors = layouts.flatMap(({ collections }) => collections.get(column) ?? []);
    if (cursors.length === bodies.length) columns.set(column, yield* runSteps(cursors, bareExpiry));
  }
  const all = [...columns.values()].flatMap((runs) => [...runs.values()]);
  if (all.length === 0) return undefined;
  const cutsIn = (at: number) =>
    all.flatMap((tails) => [(tails[at] as Tail).cells, (tails[at] as Tail).values]);
  const joined = yield* joinWholeSteps(bodies.map((body, at) => spliced(body, cutsIn(at))));
  const layout = yield* layoutSteps(joined.text);
  // With other defaults, the cells that were cut may be spelled otherwise.
  if (!layouts.some((one) => haveSameDefaults(one, layout)) || !isLasting(joined.row)) return undefined;
  const insertions: Splice[] = [];
  const insert = (at: number, { from, to }: Splice) =>
    insertions.push({ from: at, to: at, bytes: (bodies[0] as Buffer).subarray(from, to) });
  for (const [column, runs] of columns) {
    const cursor = layout.collections.get(column);
    for (let count = 1; runs.size > 0 && cursor?.next(); count++) {
      if (count % CELLS_PER_STEP === 0) yield;
      const tail = runs.get(cursor.key())?.[0];
      if (tail === undefined) continue;
      insert(cursor.cellTo, tail.cells);
      insert(cursor.valueTo, tail.values);
    }
  }
  return { ...joined, text: spliced(joined.text, insertions) };
}

/** The lifetime of any other row depends on all of its cells. */
function isLasting(row: CellRow): boolean {
  return setsOf(row).some(({ cells }) =>
    cells.values().some(({ value, expiry }) => value !== null && expiry === 0),
  );
}

/**
 * Finds the shared runs of one collection. `bareExpiry` is undefined if a bare cell means something else in
 * each version.
 *
 * An anchor is live, so it has a place among the values. The earliest expiry and the first cell without one
 * begin runs too, because the row's metadata and lifetime depend on them.
 */
function* runSteps(cursors: readonly ElementCursor[], bareExpiry: number | undefined): Steps<Runs> {
  const runs: Runs = new Map();
  const [first, ...others] = cursors as [ElementCursor, ...ElementCursor[]];
  let tails: readonly Tail[] | undefined;
  let firstExpiry = Infinity;
  let hasLasting = false;
  /** Returns the cursors that move on. */
  const visit = (): readonly ElementCursor[] => {
    if ((first.isBare && bareExpiry === undefined) || !areAlike(first, others)) {
      tails = undefined;
      return withLeastKey(cursors);
    }
    const expiry = first.isLive ? (first.isBare ? (bareExpiry as number) : first.expiry()) : Infinity;
    if (tails !== undefined && (expiry === 0 ? hasLasting : expiry >= firstExpiry)) extend(tails, cursors);
    else if (first.isLive) {
      if (expiry === 0) hasLasting = true;
      else firstExpiry = Math.min(firstExpiry, expiry);
      tails = cursors.map(emptyTailOf);
      runs.set(first.key(), tails);
    }
    return cursors;
  };
  for (let moving = cursors, count = 1; advance(moving); moving = visit())
    if (count++ % CELLS_PER_STEP === 0) yield;
  return runs;
}

function advance(cursors: readonly ElementCursor[]): boolean {
  for (const cursor of cursors) if (!cursor.next()) return false;
  return true;
}

function areAlike(first: ElementCursor, others: readonly ElementCursor[]): boolean {
  for (const other of others) if (!first.isLike(other)) return false;
  return true;
}

function withLeastKey(cursors: readonly ElementCursor[]): ElementCursor[] {
  const keys = cursors.map((cursor) => cursor.key());
  const least = keys.reduce((a, b) => (b < a ? b : a));
  return cursors.filter((_, at) => keys[at] === least);
}

function emptyTailOf({ cellTo, valueTo }: ElementCursor): Tail {
  return { cells: { from: cellTo, to: cellTo }, values: { from: valueTo, to: valueTo } };
}

function extend(tails: readonly Tail[], cursors: readonly ElementCursor[]): void {
  for (let at = 0; at < tails.length; at++) {
    const { cells, values } = tails[at] as Tail;
    const { cellTo, valueTo } = cursors[at] as ElementCursor;
    cells.to = cellTo;
    values.to = valueTo;
  }
}

/** The splices must not overlap. */
function spliced(text: Buffer, splices: Splice[]): Buffer {
  const pieces: Buffer[] = [];
  let at = 0;
  for (const { from, to, bytes } of splices.sort((a, b) => a.from - b.from)) {
    if (from === to && !bytes?.length) continue;
    pieces.push(text.subarray(at, from));
    if (bytes !== undefined) pieces.push(bytes);
    at = to;
  }
  pieces.push(text.subarray(at));
  return Buffer.concat(pieces);
}
