/**
 * Reads a table's change feed as rows. The paging state lists ranges of partition key hashes, each with its
 * position in the feed. It stays valid in every region, and after partitions split or move.
 */
import { isJsonObject } from '../../../base/index.ts';
import type { ChangeStart } from '../../../engine/index.ts';
import type { EpkRange } from '../../../resource/index.ts';
import { rangeDeletionOf } from '../../../resource/index.ts';
import { CqlError } from '../errors.ts';
import type { Request } from '../request.ts';
import type { Table } from '../schema/table.ts';
import { readContextOf } from './consistency.ts';
import { type ItemKey, STATIC_ID } from './keys.ts';
import { liveItem, parsedRow, parseItem, type Row } from './row.ts';

/** A range of partition key hashes. After its first read, `etag` is its position in the engine's feed. */
interface Stretch extends EpkRange {
  readonly etag?: string;
}

export interface ChangeQuery {
  readonly partitionKey: string | undefined;
  /** Where to start, in Unix milliseconds. It applies to the ranges that have no etag yet. */
  readonly sinceMs: number;
}

/** The engine reads at most 64 partitions at once, and an etag grows with their number. */
const PARTITIONS_MAX = 16;
/** A page ends empty after this many reads that found only deletions. */
const FUTILE_READS_MAX = 1000;
const PAGE_SIZE_DEFAULT = 5000;

function isStretch(value: unknown): value is Stretch {
  if (!isJsonObject(value)) return false;
  const { min, max, etag = '' } = value;
  return [min, max, etag].every((part) => typeof part === 'string');
}

function parseStretches(state: Buffer | undefined): Stretch[] {
  if (state === undefined) return [{ min: '', max: 'FF' }];
  let parsed: unknown;
  try {
    parsed = JSON.parse(state.toString());
  } catch {
    parsed = undefined;
  }
  if (Array.isArray(parsed) && parsed.length > 0 && parsed.every(isStretch)) return parsed;
  throw new CqlError('protocol', 'Invalid value for the paging state');
}

/**
 * Splits a range into parts of at most `PARTITIONS_MAX` physical partitions. Each part inherits the etag,
 * which holds a position for each partition.
 */
function divided(stretch: Stretch, borders: readonly string[]): Stretch[] {
  const inner = borders.filter((border) => stretch.min < border && border < stretch.max);
  const starts = [stretch.min, ...inner.filter((_, index) => (index + 1) % PARTITIONS_MAX === 0)];
  return starts.map((min, index) => ({ ...stretch, min, max: starts[index + 1] ?? stretch.max }));
}

/** One page, which is empty if the reader has caught up, and the paging state after it. */
export async function readChanges(
  table: Table,
  request: Request,
  { partitionKey, sinceMs }: ChangeQuery,
): Promise<{ rows: Row[]; pagingState: Buffer }> {
  const { items, resources } = request.node.context.engine;
  const { pagingState, pageSize = PAGE_SIZE_DEFAULT } = request.options;
  const { path } = table;
  const partitions = partitionKey === undefined ? resources.containerOf(path).partitions : [];
  const borders = partitions.map(({ range }) => range.min).sort();
  const unread = parseStretches(pagingState).flatMap((stretch) => divided(stretch, borders));
  const caughtUp: Stretch[] = [];
  const first: ChangeStart = sinceMs > 0 ? { kind: 'time', ms: sinceMs } : { kind: 'beginning' };
  const scope = { path, ...readContextOf(request), ...(partitionKey && { partitionKey: [partitionKey] }) };
  let rows: Row[] = [];
  for (let futile = 0; rows.length === 0 && unread.length > 0 && futile < FUTILE_READS_MAX;) {
    const { etag, min, max } = unread.shift() as Stretch;
    const result = await items.changes({
      ...scope,
      mode: 'latest',
      etagForm: 'opaque',
      epkRange: { min, max },
      start: etag === undefined ? first : { kind: 'etag', etag },
      itemCountMax: pageSize,
    });
    request.charge += result.charge;
    request.examined += result.rows.length;
    // A range that had changes goes to the back of the queue, so that it does not starve the others.
    (result.isModified ? unread : caughtUp).push({ min, max, etag: result.etag });
    if (result.isModified) futile++;
    const changed = result.rows.map((body) => parseItem(body as Buffer));
    rows = await liveRows(table, request, changed);
  }
  return { rows, pagingState: Buffer.from(JSON.stringify([...unread, ...caughtUp])) };
}

/** The changed items as rows, without deletions. A change of static columns has no clustering values. */
async function liveRows(table: Table, request: Request, changed: readonly ItemKey[]): Promise<Row[]> {
  const staticItems = await readStaticItems(table, request, changed);
  return changed.flatMap((stored) => {
    const isStatic = stored.id === STATIC_ID;
    const staticItem = isStatic ? stored : staticItems.get(stored._pk);
    const statics = liveItem(table, staticItem, request.nowSeconds);
    const item = isStatic
      ? statics
      : liveItem(table, stored, request.nowSeconds, rangeDeletionOf(staticItem, stored.id));
    return item === undefined ? [] : [parsedRow(item, statics)];
  });
}

async function readStaticItems(
  { path, clustering }: Table,
  request: Request,
  changed: readonly ItemKey[],
): Promise<Map<string, ItemKey>> {
  if (clustering.length === 0 || changed.length === 0) return new Map();
  const partitionKeys = [...new Set(changed.map(({ _pk }) => _pk))];
  const keys = partitionKeys.map((key) => ({ partitionKey: [key], id: STATIC_ID }));
  const { items } = request.node.context.engine;
  const { rows, charge } = await items.readMany({ path, keys, ...readContextOf(request) });
  request.charge += charge;
  return new Map(rows.map(parseItem).map((item) => [item._pk, item]));
}
