/**
 * Reads a few properties of many items from their indexes, where that is cheaper than loading the items.
 *
 * The result is a table with a row for each item and a *column* for each property. An index lists *postings*
 * (value, item number) by value, so a column is filled by reading the path's whole index and scattering each
 * value to the rows of its items. A row is *opaque* if the index lacks its exact value, as for an array or a
 * long string; its item must be loaded.
 *
 * All costs are counted in postings. The reader gives up as soon as the projected cost exceeds that of the
 * items.
 *
 * Columns are rebuilt for each query, and take memory while it runs. The other APIs ask `scan` for them too,
 * and apply their own filters and accumulators to the rows, so each language keeps one implementation of its
 * type rules. They read items instead if the columns could exceed 48 MiB in a message between processes, and
 * where an index says too little:
 * - It stores equal array elements once, so it cannot show how many values a Gremlin vertex property has.
 * - It does not show which CQL rows a range tombstone covers, so aggregates over tables with clustering
 *   columns read rows. In an indexed table without them, a row with a TTL has one more entry: its first
 *   expiry.
 * - It has one entry for 0 and -0. MongoDB and CQL store the sign separately, and a SQL query that calls
 *   `ATN2` reads items.
 */
import { decodeValues, definedRange, type IndexedValue, OPAQUE, type ValueBlock } from '../index/index.ts';
import type { Column, ColumnTable } from './columns.ts';
import {
  type CandidateScope,
  estimateAccess,
  type Gathered,
  gatherCandidates,
  isTooLate,
} from './gathering.ts';
import { indexedPath } from './indexed-path.ts';
import type { ItemNumber, QuerySource } from './source.ts';
import { valueBlocks } from './value-blocks.ts';
import { isInheritedName } from './values.ts';

type ReadScope = Pick<CandidateScope, 'source' | 'meter' | 'isOptional'>;
type Paths = readonly (readonly string[])[];

/** The cost of loading and parsing a cached item of 1 KB, in postings. */
const POSTINGS_PER_ITEM = 20;
/** The cost of merging and decoding a value, in postings. */
const POSTINGS_PER_VALUE = 9;
/** Postings worth reading to rule out one row. */
const POSTINGS_PER_ROW = 4;
/** Postings after which the number of distinct values is first estimated. */
const SAMPLE_POSTINGS = 64;
/** Below this many rows, loading the items is just as fast. */
const ROWS_MIN = 128;
/** Limits rows times columns, item numbers included. A cell takes 4 to 13 bytes. */
const CELLS_MAX = 5_000_000;
const ROWS_MAX = CELLS_MAX / 2;
/** Limits the distinct values of all columns of a table. */
const DICTIONARY_BYTES_MAX = 96 * 1024 * 1024;
/** The memory of a value besides its encoded bytes. */
const VALUE_BYTES = 24;
/** Columns gain nothing if more than one item in this many must be loaded anyway. */
const OPAQUE_SHARE = 4;
const LIST_CHUNK = 1_024;
const ROWS_PER_TURN = 16_384;

/** Whether the paths are indexed, and their columns fit in memory and cost less than `rows` items. */
function areColumnsWorthwhile(source: QuerySource, paths: Paths, rows: number): boolean {
  if (rows < ROWS_MIN || rows * (paths.length + 1) > CELLS_MAX) return false;
  let postings = 0;
  for (const path of paths) {
    const { id, segments } = indexedPath(path);
    if (!source.indexer.coverage(segments).indexed || path.some(isInheritedName)) return false;
    // Use the lower bound: the upper one counts whole blocks of each run, even for a path without postings.
    postings += source.estimate({ pathId: id, range: definedRange() }).atLeast;
  }
  return postings <= rows * POSTINGS_PER_ITEM;
}

/** All candidates; undefined if they are too many, or columns of `paths` are unlikely to pay. */
export async function listRows(scope: CandidateScope, paths: Paths): Promise<Gathered | undefined> {
  const { source, access, epkRange } = scope;
  const bounds = [estimateAccess(source, access).atMost, source.estimate(epkRange && { epkRange }).atMost];
  if (!areColumnsWorthwhile(source, paths, Math.min(...bounds))) return undefined;
  if (access.kind === 'everything' && epkRange === undefined) return listAll(scope);
  const gathered = await gatherCandidates({ ...scope, postingsPerLoad: POSTINGS_PER_ROW }, ROWS_MAX);
  return gathered?.isConfined === true ? gathered : undefined;
}

async function listAll({ source, access, after, meter }: CandidateScope): Promise<Gathered | undefined> {
  const cursor = source.scanNumbers({ isBare: true, ...(after < 0 ? {} : { after }) });
  let numbers = new Float64Array(source.estimate(undefined).atMost + LIST_CHUNK);
  let length = 0;
  try {
    for (;;) {
      const chunk = await cursor.next(LIST_CHUNK);
      if (length + chunk.length > ROWS_MAX) return undefined;
      if (length + chunk.length > numbers.length) numbers = doubled(numbers);
      numbers.set(chunk, length);
      length += chunk.length;
      if (chunk.length < LIST_CHUNK) {
        return { numbers: numbers.subarray(0, length), isExact: access.isExact, isConfined: true };
      }
      await meter.read(chunk.length);
    }
  } finally {
    await cursor.close();
  }
}

function doubled(numbers: Float64Array<ArrayBuffer>): Float64Array<ArrayBuffer> {
  const larger = new Float64Array(2 * numbers.length);
  larger.set(numbers);
  return larger;
}

/** The columns of the items with these ascending numbers; undefined if loading the items is cheaper. */
export async function readColumns(
  scope: ReadScope,
  paths: Paths,
  numbers: Float64Array,
): Promise<ColumnTable | undefined> {
  if (!areColumnsWorthwhile(scope.source, paths, numbers.length)) return undefined;
  const rows = new RowFinder(numbers);
  while (rows.build(ROWS_PER_TURN)) await scope.meter.turn();
  const reader = new ColumnReader(rows, numbers.length);
  const columns: Column[] = [];
  for (const path of paths) {
    const column = await reader.read(scope, path);
    if (column === undefined) return undefined;
    if (column.values.length > 1) columns.push(column);
  }
  return { columns, isOpaque: reader.isOpaque };
}

/** Finds the row of an item number: in constant time if numbers are evenly spread, else by binary search. */
class RowFinder {
  readonly #numbers: Float64Array;
  readonly #first: number = 0;
  readonly #last: number = 0;
  readonly #scale: number = 0;
  /** The first row of each bucket. Buckets divide the span of the numbers evenly. */
  readonly #starts: Uint32Array;
  #builtRows = 0;
  #builtBuckets = 0;

  constructor(numbers: Float64Array) {
    this.#numbers = numbers;
    this.#first = numbers[0] as number;
    this.#last = numbers.at(-1) as number;
    this.#scale = numbers.length / (this.#last - this.#first + 1);
    this.#starts = new Uint32Array(numbers.length + 2).fill(numbers.length);
  }

  /** Indexes up to `count` further rows. Returns whether any are left. */
  build(count: number): boolean {
    const end = Math.min(this.#numbers.length, this.#builtRows + count);
    const starts = this.#starts;
    let built = this.#builtBuckets;
    for (let row = this.#builtRows; row < end; row++) {
      const bucket = this.#bucketOf(this.#numbers[row] as number);
      while (built <= bucket) starts[built++] = row;
    }
    this.#builtBuckets = built;
    this.#builtRows = end;
    return end < this.#numbers.length;
  }

  #bucketOf(number: ItemNumber): number {
    return ((number - this.#first) * this.#scale) | 0;
  }

  /** -1 if the item has no row. */
  rowOf(number: ItemNumber): number {
    if (number < this.#first || number > this.#last) return -1;
    const bucket = this.#bucketOf(number);
    let low = this.#starts[bucket] as number;
    let high = this.#starts[bucket + 1] as number;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const found = this.#numbers[middle] as number;
      if (found === number) return middle;
      if (found < number) low = middle + 1;
      else high = middle;
    }
    return -1;
  }
}

/** Reads the columns of one table, within its limits. */
class ColumnReader {
  readonly isOpaque: Uint8Array;
  readonly #rows: RowFinder;
  #opaqueCount = 0;
  #dictionaryBytes = 0;

  constructor(rows: RowFinder, rowCount: number) {
    this.#rows = rows;
    this.isOpaque = new Uint8Array(rowCount);
  }

  async read(scope: ReadScope, path: readonly string[]): Promise<Column | undefined> {
    const rowCount = this.isOpaque.length;
    const index = { pathId: indexedPath(path).id, range: definedRange() };
    const total = scope.source.estimate(index).atLeast;
    const codes = new Uint32Array(rowCount);
    const values: IndexedValue[] = [undefined];
    let [postingsRead, valuesRead] = [0, 0];
    for await (const block of valueBlocks(scope, index, SAMPLE_POSTINGS)) {
      this.#scatter(block, codes, values);
      if (this.#opaqueCount * OPAQUE_SHARE > rowCount || this.#dictionaryBytes > DICTIONARY_BYTES_MAX)
        return undefined;
      postingsRead += block.numbers.length;
      valuesRead += block.valueOffsets.length - 1;
      const spent = postingsRead + POSTINGS_PER_VALUE * valuesRead;
      const costLeft = (total - postingsRead) * (spent / postingsRead);
      const budget = rowCount * POSTINGS_PER_ITEM;
      if (costLeft > budget || spent > 2 * budget || isTooLate(scope)) return undefined;
    }
    return { path, codes, values };
  }

  /** Assigns each value of a block to its rows. Values that no row has stay out of the dictionary. */
  #scatter(block: ValueBlock, codes: Uint32Array, values: IndexedValue[]): void {
    const { numbers, numberOffsets } = block;
    const decoded = decodeValues(block);
    const rows = this.#rows;
    const sizeBefore = values.length;
    for (let entry = 0; entry < decoded.length; entry++) {
      const value = decoded[entry];
      const isOpaque = value === OPAQUE;
      const end = numberOffsets[entry + 1] as number;
      // A long posting list comes in several entries.
      let code = value === values[values.length - 1] ? values.length - 1 : 0;
      for (let at = numberOffsets[entry] as number; at < end; at++) {
        const row = rows.rowOf(numbers[at] as ItemNumber);
        if (row < 0) continue;
        if (isOpaque) this.#markOpaque(row);
        else {
          code ||= values.push(value) - 1;
          codes[row] = code;
        }
      }
    }
    const added = values.length - sizeBefore;
    if (added > 0) this.#dictionaryBytes += block.bytes.length + added * VALUE_BYTES;
  }

  #markOpaque(row: number): void {
    if (this.isOpaque[row] === 0) this.#opaqueCount++;
    this.isOpaque[row] = 1;
  }
}
