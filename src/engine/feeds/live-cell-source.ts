/**
 * Shows a Cassandra table to SQL queries as CQL sees it. A stored row keeps its expired cells, its dropped
 * columns and what a range tombstone covers until it is written again, so `load` removes them.
 */

import { asBuffer, type JsonObject, sortNumbersInTurns } from '../../base/index.ts';
import { compileIndexingPolicy, pathId } from '../../index/index.ts';
import {
  coverageOfRules,
  itemKey,
  type PartitionReader,
  type ShardSnapshot,
  type SourceView,
} from '../../partition/index.ts';
import {
  type CellSchema,
  hasDeadCells,
  metadataOf,
  rangeDeletionOf,
  STATIC_ID,
  type TokenSchema,
  withoutDeadCells,
} from '../../resource/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { type IndexScan, type QuerySource, type SourceItem, valueRangeOf } from '../../scan/index.ts';
import type { CompiledQuery } from '../../sql/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import type { CellView } from '../snapshot-protocol.ts';
import { convertedSource } from './converted-source.ts';
import { scanLiveOrder } from './live-order.ts';

const NUMBERS_PER_TURN = 4_096;
const FIRST_EXPIRY = ['_cql', 'firstExpiry'];
const FIRST_EXPIRY_TEXT = Buffer.from('"firstExpiry":');
/** Enough for the digits of any expiry. */
const EXPIRY_BYTES = 20;
const NO_INDEXES = compileIndexingPolicy({
  indexingMode: 'consistent',
  automatic: true,
  includedPaths: [],
  excludedPaths: [{ path: '/*' }],
});

/**
 * Whether the container is a Cassandra table. Its indexes may list rows and values that CQL does not show.
 */
export const hasCells = ({ record }: ContainerHandle): boolean =>
  record.definition.model?.mergeRule === 'cells';

/** Undefined unless the container is a Cassandra table. */
export function cellViewOf(
  handle: ContainerHandle,
  compiled: CompiledQuery,
  runtime: Runtime,
): CellView | undefined {
  if (!hasCells(handle)) return undefined;
  return { nowSeconds: Math.floor(runtime.nowMs() / 1000), isSortedByColumn: compiled.order.length === 1 };
}

/** `open` takes the partition's snapshot. `turn` yields to other requests. */
export async function openLiveCells(
  { record, indexer }: ContainerHandle,
  partition: PartitionReader,
  view: CellView,
  {
    open,
    turn,
  }: { readonly open: (view: SourceView) => Promise<QuerySource>; readonly turn: () => Promise<void> },
): Promise<QuerySource> {
  const schema = record.definition.model?.schema as unknown as CellSchema & TokenSchema;
  const { source, snapshot } = await openWithVersions(partition, open);
  const live = liveCellsOf(schema, partition, snapshot, view.nowSeconds);
  const expirySeconds = schema.ttlDisabledAt ?? view.nowSeconds;
  try {
    if ((await expiredRows(source, expirySeconds, 1, turn)).length === 0)
      return convertedSource(source, live);
  } catch (error) {
    await source.close();
    throw error;
  }
  // As while the indexes are being built: the query reads the rows, and sorts them itself.
  if (!view.isSortedByColumn)
    return convertedSource(source, live, coverageOfRules([NO_INDEXES.rules], indexer));
  const rows = () => expiredRows(source, expirySeconds, Number.POSITIVE_INFINITY, turn);
  const scanIndex = (scan: IndexScan) => {
    const property = schema.columns.find((one) => pathId([one.property]).equals(scan.pathId))?.property;
    if (property === undefined) return source.scanIndex(scan);
    const has = ({ text }: SourceItem) => Object.hasOwn(JSON.parse(text.toString()), property);
    const hasLostValue = (stored: SourceItem) => {
      const shown = firstExpiryIn(stored.text) <= expirySeconds ? live(stored) : undefined;
      return shown !== undefined && !has(shown) && has(stored);
    };
    return scanLiveOrder(source, scan, { rows, hasLostValue, turn });
  };
  return { ...convertedSource(source, live), scanIndex };
}

/** A source cannot read by key, so the static items of its state come from a snapshot of the shard. */
async function openWithVersions(
  partition: PartitionReader,
  open: (view: SourceView) => Promise<QuerySource>,
): Promise<{ source: QuerySource; snapshot: ShardSnapshot | undefined }> {
  let snapshot: ShardSnapshot | undefined;
  const onSnapshot = (): void => {
    snapshot = partition.versions?.open();
  };
  const stored = await open({ onSnapshot }).catch((error: unknown) => {
    snapshot?.close();
    throw error;
  });
  const close = (): Promise<void> => {
    snapshot?.close();
    return stored.close();
  };
  return { source: { ...convertedSource(stored, (item) => item), close }, snapshot };
}

/**
 * Rows whose expired values the indexes may hold, ascending. A table with an indexed column also indexes the
 * expiries.
 */
async function expiredRows(
  source: QuerySource,
  seconds: number,
  countMax: number,
  turn: () => Promise<void>,
): Promise<Float64Array> {
  const range = valueRangeOf({
    kind: 'range',
    path: FIRST_EXPIRY,
    to: { value: seconds, isInclusive: true },
  });
  if (range === undefined || !source.indexer.coverage(FIRST_EXPIRY).indexed) return new Float64Array();
  const cursor = source.scanIndexNumbers({ pathId: pathId(FIRST_EXPIRY), range });
  const numbers: number[] = [];
  try {
    for (;;) {
      const chunk = await cursor.next(Math.min(countMax, NUMBERS_PER_TURN));
      numbers.push(...chunk);
      if (chunk.length < NUMBERS_PER_TURN || numbers.length >= countMax) break;
      await turn();
    }
  } finally {
    await cursor.close();
  }
  return sortNumbersInTurns(new Float64Array(numbers), turn);
}

/** The result converts an item of the snapshot. */
function liveCellsOf(
  schema: CellSchema,
  partition: PartitionReader,
  snapshot: ShardSnapshot | undefined,
  nowSeconds: number,
) {
  const droppedTexts = schema.droppedProperties.map((name) => Buffer.from(`${JSON.stringify(name)}:`));
  let last: { readonly epk: string; readonly ranged: JsonObject | undefined } | undefined;
  /** The static item, if it has range tombstones. A later one than the snapshot would show half a batch. */
  const rangedItemOf = (epk: string): JsonObject | undefined => {
    partition.demandOpen();
    const key = itemKey(epk, STATIC_ID);
    const changed = snapshot?.find(partition, key);
    const put = changed === undefined ? partition.lookup(key)?.visible : changed.earlier;
    if (put === undefined) return undefined;
    const text = asBuffer(put.body);
    const item = text.includes('"ranges":') ? (JSON.parse(text.toString()) as JsonObject) : undefined;
    return item && metadataOf(item).ranges && item;
  };
  return (stored: SourceItem): SourceItem | undefined => {
    const { number, text, epk } = stored;
    if (last?.epk !== epk) last = { epk, ranged: rangedItemOf(epk) };
    const hasDropped = droppedTexts.some((name) => text.includes(name));
    const mayHaveExpired = firstExpiryIn(text) <= (schema.ttlDisabledAt ?? nowSeconds);
    if (!hasDropped && !mayHaveExpired && last.ranged === undefined) return stored;
    const item = JSON.parse(text.toString()) as JsonObject;
    const deletedAt = rangeDeletionOf(last.ranged, item.id as string);
    if (!hasDropped && !hasDeadCells(schema, item, nowSeconds, deletedAt)) return stored;
    const live = withoutDeadCells(schema, item, nowSeconds, deletedAt);
    if (live === undefined) return undefined;
    for (const [name, value] of Object.entries(item)) if (name[0] === '_') live[name] ??= value;
    return { number, epk, text: Buffer.from(JSON.stringify(live)) };
  };
}

/** NaN if the row has none. `_cql` follows the columns, one of which may have this name too. */
function firstExpiryIn(text: Buffer): number {
  const at = text.lastIndexOf(FIRST_EXPIRY_TEXT);
  const from = at + FIRST_EXPIRY_TEXT.length;
  return at < 0 ? Number.NaN : Number.parseInt(text.toString('latin1', from, from + EXPIRY_BYTES), 10);
}
