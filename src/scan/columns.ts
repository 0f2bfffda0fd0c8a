/** Properties of many items as dictionary-encoded columns, with helpers to rebuild and memoize rows. */
import type { JsonObject } from '../base/index.ts';
import type { IndexedValue } from '../index/index.ts';

/** One property. Rows with equal codes have equal values; a value may have several codes. */
export interface Column {
  readonly path: readonly string[];
  /** For each row, the index of its value. */
  readonly codes: Uint32Array;
  /** Begins with undefined, for rows without the property. */
  readonly values: readonly IndexedValue[];
}

/** Plain data. Rows are items in the order of their numbers. */
export interface ColumnTable {
  /** Omits the columns in which no row has a value. */
  readonly columns: readonly Column[];
  /** For each row, 1 if the columns cannot stand in for its item, which must then be loaded. */
  readonly isOpaque: Uint8Array;
}

/** An item that has the properties of a row and no others. */
export function itemOfRow(columns: readonly Column[], row: number): JsonObject {
  const item: JsonObject = {};
  for (const { path, codes, values } of columns) {
    const value = values[codes[row] as number];
    if (value === undefined) continue;
    let parent = item;
    for (let step = 0; step < path.length - 1; step++) {
      const name = path[step] as string;
      parent[name] ??= {};
      parent = parent[name] as JsonObject;
    }
    parent[path[path.length - 1] as string] = value;
  }
  return item;
}

/** The maximum number of results in a memo. */
const MEMO_SLOTS_MAX = 65_536;

/**
 * Remembers a result for each combination of values in some columns. It is a direct-mapped cache: with many
 * combinations, one result replaces another.
 */
export class RowMemo<T> {
  readonly #columns: readonly Column[];
  readonly #results: (T | undefined)[];
  /** The row that each result belongs to; undefined if every combination has a slot of its own. */
  readonly #owners: Uint32Array | undefined;

  constructor(columns: readonly Column[], slotsMax = MEMO_SLOTS_MAX) {
    const combinations = columns.reduce((product, { values }) => product * values.length, 1);
    const rowCount = columns[0]?.codes.length ?? 1;
    const slots = Math.min(combinations, slotsMax, 4 * rowCount);
    this.#columns = columns;
    this.#results = new Array(slots).fill(undefined);
    this.#owners = combinations > slots ? new Uint32Array(slots) : undefined;
  }

  /** The result of an earlier row with the same values. */
  get(row: number): T | undefined {
    const slot = this.#slotOf(row);
    if (this.#owners !== undefined) {
      const owner = this.#owners[slot] as number;
      for (const { codes } of this.#columns) if (codes[owner] !== codes[row]) return undefined;
    }
    return this.#results[slot];
  }

  set(row: number, result: T): void {
    const slot = this.#slotOf(row);
    this.#results[slot] = result;
    if (this.#owners !== undefined) this.#owners[slot] = row;
  }

  #slotOf(row: number): number {
    let slot = 0;
    for (let at = 0; at < this.#columns.length; at++) {
      const { codes, values } = this.#columns[at] as Column;
      slot = (Math.imul(slot, values.length) + (codes[row] as number)) & 0x3fff_ffff;
    }
    return this.#owners === undefined ? slot : slot % this.#results.length;
  }
}
