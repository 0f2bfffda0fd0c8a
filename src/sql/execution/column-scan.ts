/**
 * Index-only scans: reads the properties that a query needs from their indexes, instead of from the items.
 *
 * The result is a table with a row for each candidate item, in the order of item numbers, and a *column* for
 * each property. From a row, a small stand-in item is built for the query's expressions. An index does not
 * hold the exact value of an array, an object or a long string. Such a row is *opaque*, and its item is
 * loaded.
 *
 * Loading an item costs about twenty times as much as reading a posting, but a posting with a unique value
 * costs about half as much as an item. So a query gives up a column that turns out to cost more than the
 * items, and loads all items if more than a quarter of the rows are opaque.
 *
 * A condition on one property can be tested on its index, once for each distinct value, even if no range
 * answers it. That reads all postings of the path, which is wasteful if the page fills quickly. So the query
 * reads items first, and switches only if few of them match.
 *
 * Rejected: counting each value's postings without columns serves only one grouping key without a condition.
 * Summing in the order of values would round differently from a scan of the items. Evaluating on encoded
 * values would need a second implementation of every operator.
 */
import type { JsonObject } from '../../base/index.ts';
import {
  type Access,
  type ColumnTable,
  type Gathered,
  type ItemNumber,
  itemOfRow,
  listRows,
  RowMemo,
  readColumns,
  type SourceItem,
} from '../../scan/index.ts';
import type { Execution } from './execution.ts';

export interface ColumnItem {
  readonly number: ItemNumber;
  /** The item itself, or an object with just the properties that the query reads. */
  readonly item: JsonObject;
}

/** Items that may satisfy a condition, in the order of their numbers. */
export interface ColumnScan {
  /** Whether all the items are known to satisfy the condition. */
  readonly isExact: boolean;
  /** The next batch; undefined at the end. */
  next(): Promise<readonly ColumnItem[] | undefined>;
}

/** Candidates with their columns. */
export type ColumnRows = Gathered & ColumnTable;

/** Items built or loaded at once. */
const ITEMS_PER_CHUNK = 64;
/** The rows that a tight loop handles between two yields. */
export const ROWS_PER_PAUSE = 4_096;

/**
 * The candidates above `after`, with their columns unless items are cheaper. Undefined if the query
 * needs more than indexed properties, or the candidates are not known.
 */
export async function openColumns(
  execution: Execution,
  access: Access,
  after: ItemNumber,
): Promise<ColumnRows | Gathered | undefined> {
  const { compiled, source, epkRange, meter } = execution;
  const wanted = compiled.columns();
  if (wanted === undefined || execution.options.isIndexApproximate === true) return undefined;
  const found = await listRows({ source, access, epkRange, after, meter }, wanted.ofRows);
  if (found === undefined) return undefined;
  const paths = found.isExact ? wanted.ofRows : wanted.all;
  const table = await meter.attempt(() => readColumns(execution, paths, found.numbers));
  if (table !== undefined) return { ...found, ...table };
  return found.isExact ? found : undefined;
}

/** For DISTINCT: the candidates above `after`, without those that repeat the properties of an earlier one. */
export async function scanDistinctColumns(
  execution: Execution,
  access: Access,
  after: ItemNumber,
): Promise<ColumnScan | undefined> {
  const table = await execution.meter.attempt(async () => {
    const found = await openColumns(execution, access, after);
    return found !== undefined && 'columns' in found ? found : undefined;
  });
  if (table === undefined) return undefined;
  const { numbers, isOpaque, isExact } = table;
  const items = new RowItems(execution, table);
  const seen = new RowMemo<true>(table.columns);
  let row = 0;
  return {
    isExact,
    async next() {
      const chunk: ColumnItem[] = [];
      for (const size = items.chunkSize; row < numbers.length && chunk.length < size; row++) {
        if (row % ROWS_PER_PAUSE === 0) await execution.pause();
        if (isOpaque[row] === 0) {
          if (seen.get(row)) continue;
          seen.set(row, true);
        }
        const item = items.known(row) ?? (await items.load(row));
        if (item !== undefined) chunk.push({ number: numbers[row] as ItemNumber, item });
      }
      await execution.pacing.evaluated(chunk.length);
      return chunk.length === 0 ? undefined : chunk;
    },
  };
}

/**
 * Provides the item for each row, in ascending order. An opaque row is one whose values the indexes do not
 * hold exactly; the items of those rows are loaded in batches.
 */
export class RowItems {
  readonly chunkSize: number;
  readonly #execution: Execution;
  readonly #table: ColumnRows;
  #loaded = new Map<number, SourceItem | undefined>();

  constructor(execution: Execution, table: ColumnRows) {
    this.chunkSize = Math.min(ITEMS_PER_CHUNK, execution.pacing.chunkMax);
    this.#execution = execution;
    this.#table = table;
  }

  /** The item built from the row's columns; undefined for an opaque row. */
  known(row: number): JsonObject | undefined {
    const { columns, isOpaque } = this.#table;
    return isOpaque[row] === 0 ? itemOfRow(columns, row) : undefined;
  }

  /** The item of an opaque row. */
  async load(row: number): Promise<JsonObject | undefined> {
    const execution = this.#execution;
    const { numbers, isOpaque } = this.#table;
    if (!this.#loaded.has(row)) {
      const size = Math.min(this.chunkSize, execution.nextChunk(false));
      const rows: number[] = [];
      for (let at = row; at >= 0 && rows.length < size; at = isOpaque.indexOf(1, at + 1)) rows.push(at);
      const items = await execution.load(rows.map((at) => numbers[at] as ItemNumber));
      this.#loaded = new Map(rows.map((at, place) => [at, items[place]]));
    }
    const item = this.#loaded.get(row);
    return item && execution.reader.read(item, execution.frame.work);
  }
}
