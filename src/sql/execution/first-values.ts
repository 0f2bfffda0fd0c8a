/**
 * A skip scan for DISTINCT over one property. Among the items with one value, only the first can give a new
 * row, and the index lists it first. So a few entries per value replace all items, however many there are.
 */
import { type JsonObject, prefixEnd } from '../../base/index.ts';
import { allRange, decodeIndexValue, definedRange, isExact } from '../../index/index.ts';
import {
  type Access,
  gatherCandidates,
  type IndexScope,
  type ItemNumber,
  indexedPath,
  type Posting,
} from '../../scan/index.ts';
import type { CompiledQuery } from '../binder/compiled-query.ts';
import { type DocumentPath, itemWith } from '../binder/document-path.ts';
import type { ColumnItem, ColumnScan } from './column-scan.ts';
import type { Execution } from './execution.ts';
import { parseItem } from './item-reader.ts';

/** The limit on items to load because their entries are lossy: arrays, objects, longs and long strings. */
const UNTOLD_MAX = 256;
/** After this many values, the scan gives up if they average fewer than two entries each. */
const VALUES_SAMPLE = 32;
/** The entries read before seeking to the next value. A seek costs about as much as a few such chunks. */
const CHUNK = 64;
/** The limit on items without the property that are gathered to find the first of them. */
const MISSING_MAX = 1_000_000;
/** The items returned in one batch. */
const ROWS = 64;

/** The first item with some value. `item` is built from the index; undefined if it has to be loaded. */
interface First {
  readonly number: ItemNumber;
  readonly item: JsonObject | undefined;
}

interface Search {
  readonly after: ItemNumber;
  /** The scan gives up beyond this many distinct values. */
  readonly valuesMax: number;
}

/**
 * The items above `after` that can give new rows, by number. Undefined if the query reads more than one
 * property, if that property has no index, or if it has too many values.
 */
export function scanFirstValues(
  execution: Execution,
  access: Access,
  search: Search,
): Promise<ColumnScan | undefined> {
  return execution.meter.attempt(() => openFirstValues(execution, access, search));
}

async function openFirstValues(
  execution: Execution,
  access: Access,
  { after, valuesMax }: Search,
): Promise<ColumnScan | undefined> {
  const { compiled, source, epkRange, options } = execution;
  if (options.isIndexApproximate === true) return undefined;
  const [path, another] = compiled.columns()?.all ?? [];
  if (path === undefined || another !== undefined || access.kind === 'nothing') return undefined;
  // A property's index does not record the partition keys of its items.
  if (epkRange !== undefined || execution.rows.distinctCount > valuesMax) return undefined;
  const { id, segments } = indexedPath(path);
  const { indexed, explicit } = source.indexer.coverage(segments);
  if (!indexed) return undefined;
  const isNarrowed = isWithin(access, id);
  const range = isNarrowed ? access.range : allRange();
  const firsts = await firstsOf(execution, { pathId: id, range, valuesMax }, path);
  if (firsts === undefined) return undefined;
  if (!isNarrowed && !explicit && !isPathAlone(compiled)) {
    const missing = await firstMissing(execution, id);
    if (missing === 'unknown') return undefined;
    if (missing !== undefined) firsts.push({ number: missing, item: {} });
  }
  const rest = firsts.filter(({ number }) => number > after).sort((a, b) => a.number - b.number);
  return {
    // The condition is evaluated again; it reads only the property that these items have.
    isExact: false,
    async next() {
      const chunk = rest.splice(0, Math.min(ROWS, execution.pacing.chunkMax));
      await execution.pacing.evaluated(chunk.length);
      return chunk.length === 0 ? undefined : itemsOf(execution, chunk);
    },
  };
}

/** Whether the access finds only items whose value at the path lies in one range. */
function isWithin(
  access: Access,
  id: Buffer,
): access is Extract<Access, { kind: 'scan' | 'filter' | 'points' }> {
  return (
    (access.kind === 'scan' || access.kind === 'filter' || access.kind === 'points') &&
    access.pathId.equals(id)
  );
}

/** Whether the query selects just the property's value, so that an item without it gives no row. */
function isPathAlone({ tree: { selection } }: Pick<CompiledQuery, 'tree'>): boolean {
  return selection.kind === 'value' && selection.expression.kind === 'member';
}

/** The first item of each value, in no order; undefined when there are too many. */
async function firstsOf(
  { source, meter }: Execution,
  { pathId, range, valuesMax }: IndexScope & Pick<Search, 'valuesMax'>,
  path: DocumentPath,
): Promise<First[] | undefined> {
  const firsts: First[] = [];
  let last: Buffer | undefined;
  let untold = 0;
  let read = 0;
  const note = ({ value, number }: Posting) => {
    const isTold = isExact(value);
    if (isTold && last?.equals(value)) return;
    last = value;
    if (!isTold) untold++;
    firsts.push({ number, item: isTold ? itemWith(path, decodeIndexValue(value)) : undefined });
  };
  for (let from: Uint8Array | undefined = range.from; from !== undefined;) {
    await meter.began();
    const cursor = source.scanIndex({ pathId, range: { from, to: range.to } });
    from = undefined;
    try {
      while (from === undefined) {
        const chunk = await cursor.next(CHUNK);
        for (const posting of chunk) note(posting);
        await meter.read(chunk.length);
        read += chunk.length;
        const values = firsts.length - untold;
        if (untold > UNTOLD_MAX || values > valuesMax) return undefined;
        if (values > VALUES_SAMPLE && 2 * values > read - untold) return undefined;
        if (chunk.length < CHUNK) break;
        const value = chunk[0]?.value;
        if (value !== undefined && isExact(value) && last?.equals(value)) from = prefixEnd(value);
      }
    } finally {
      await cursor.close();
    }
  }
  return firsts;
}

/** The first item without a value at a path; undefined when there is none. */
async function firstMissing(
  { source, meter }: Execution,
  pathId: Buffer,
): Promise<ItemNumber | undefined | 'unknown'> {
  const range = definedRange();
  if ((await source.count()) === (await source.count({ pathId, range }))) return undefined;
  const access: Access = { kind: 'except', pathId, range, isExact: true };
  const scope = { source, access, epkRange: undefined, after: -1, meter, isOptional: true };
  const gathered = await gatherCandidates(scope, MISSING_MAX);
  return gathered === undefined ? 'unknown' : gathered.numbers[0];
}

async function itemsOf(execution: Execution, firsts: readonly First[]): Promise<ColumnItem[]> {
  const untold = firsts.filter(({ item }) => item === undefined).map(({ number }) => number);
  const loaded = new Map<ItemNumber, JsonObject>();
  for (const item of untold.length === 0 ? [] : await execution.load(untold)) {
    if (item !== undefined) loaded.set(item.number, parseItem(item));
  }
  return firsts.flatMap(({ number, item = loaded.get(number) }) =>
    item === undefined ? [] : [{ number, item }],
  );
}
