/**
 * Answers a scan from the indexes alone, for a caller that reads a few properties of many items.
 *
 * The answer is a *column table*: a row for each candidate item, and a column for each requested path. An
 * index does not hold the exact value of an array, an object or a long string. A row with such a value is
 * *opaque*, and its whole item is sent with the table. `scanColumns` builds the answer in the shard, and
 * `mapScanPage` turns it back into items for the caller.
 */
import { assert, type JsonObject } from '../../base/index.ts';
import {
  type Access,
  type CandidateScope,
  type ColumnTable,
  type Gathered,
  gatherCandidates,
  itemOfRow,
  listRows,
  RowMemo,
  rankOf,
  readColumns,
} from '../../scan/index.ts';
import type { ColumnRequest, ScanResult } from '../model-operations.ts';
import type { ScanPage } from './scan-page.ts';

/** Limits on the whole items that accompany a table. */
const WHOLE_ITEMS_MAX = 8_192;
const WHOLE_BYTES_MAX = 8 * 1024 * 1024;
/** With its whole items, a table must fit in the frame that takes a page to another shard or region. */
const TABLE_BYTES_MAX = 48 * 1024 * 1024;
/** A serialized number, or the header of a string. */
const VALUE_BYTES = 9;
const LOAD_BATCH_SIZE = 32;
/** A batch of `mapScanPage` ends after so many rows, or so many conversions. */
const BATCH_ROWS = 1_024;
const BATCH_CONVERSIONS = 128;
/** Small enough that results which are never reused are collected in the young generation. */
const MEMO_SLOTS = 2_048;

/**
 * Gives the page a table of all candidates, unless loading the items is cheaper. `whole` finds the items that
 * must be loaded in any case. Returns the candidates, if it has gathered them.
 */
export async function scanColumns(
  required: CandidateScope,
  { paths }: ColumnRequest,
  whole: Access,
  page: ScanPage,
): Promise<Gathered | undefined> {
  if (whole.kind === 'everything') return undefined;
  const scope = { ...required, isOptional: true };
  const candidates = await listRows(scope, paths);
  if (candidates === undefined) return undefined;
  const { numbers } = candidates;
  const table = await readColumns(scope, paths, numbers);
  if (table === undefined || serializedBytes(table) > TABLE_BYTES_MAX) return candidates;
  const forced = await gatherCandidates({ ...scope, access: whole, epkRange: undefined }, WHOLE_ITEMS_MAX);
  if (forced === undefined) return candidates;
  const { isOpaque } = table;
  for (const number of forced.numbers) {
    const row = rankOf(numbers, number, 0);
    if (numbers[row] === number) isOpaque[row] = 1;
  }
  const wanted: number[] = [];
  for (let row = isOpaque.indexOf(1); row >= 0; row = isOpaque.indexOf(1, row + 1))
    if (wanted.push(numbers[row] as number) > WHOLE_ITEMS_MAX) return candidates;
  const texts = await loadWhole(scope, wanted);
  if (texts === undefined) return candidates;
  for (const text of texts) page.offer(text, true);
  page.table = table;
  page.count = numbers.length;
  return candidates;
}

/** An upper bound: a string may take two bytes for each character. */
function serializedBytes({ columns, isOpaque }: ColumnTable): number {
  let bytes = isOpaque.byteLength;
  for (const { codes, values } of columns) {
    bytes += codes.byteLength + values.length * VALUE_BYTES;
    for (const value of values) if (typeof value === 'string') bytes += 2 * value.length;
  }
  return bytes;
}

/** Undefined if the items are too large together, or time is short. */
async function loadWhole(
  { source, meter }: CandidateScope,
  numbers: readonly number[],
): Promise<Buffer[] | undefined> {
  const texts: Buffer[] = [];
  let bytes = 0;
  for (let from = 0; from < numbers.length; from += LOAD_BATCH_SIZE) {
    for (const item of await source.load(numbers.slice(from, from + LOAD_BATCH_SIZE))) {
      if (item === undefined) return undefined;
      texts.push(item.text);
      bytes += item.text.length;
    }
    if (bytes > WHOLE_BYTES_MAX || meter.isLate) return undefined;
    await meter.turn();
  }
  return texts;
}

/**
 * Converts the items of a page with a table, in order and in batches. `convert` returns null to drop an item.
 * Rows with equal values share one call and one result, so the caller must not change results.
 */
export function* mapScanPage<T>(
  { table, rows }: Pick<ScanResult, 'table' | 'rows'>,
  convert: (item: JsonObject, isWhole: boolean) => T | null,
  parse: (text: string) => unknown = JSON.parse,
): Generator<T[]> {
  assert(table !== undefined, 'the page has a table');
  const { columns, isOpaque } = table;
  const memo = new RowMemo<T | null>(columns, MEMO_SLOTS);
  let nextWhole = 0;
  const convertRow = (row: number): T | null => {
    if (isOpaque[row] === 1) return convert(parse(String(rows[nextWhole++])) as JsonObject, true);
    const result = convert(itemOfRow(columns, row), false);
    memo.set(row, result);
    return result;
  };
  for (let row = 0; row < isOpaque.length;) {
    const batch: T[] = [];
    const end = Math.min(isOpaque.length, row + BATCH_ROWS);
    for (let conversions = 0; row < end && conversions < BATCH_CONVERSIONS; row++) {
      let result = isOpaque[row] === 1 ? undefined : memo.get(row);
      if (result === undefined) {
        result = convertRow(row);
        conversions++;
      }
      if (result !== null) batch.push(result);
    }
    yield batch;
  }
}
