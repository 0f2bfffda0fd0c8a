/**
 * Scans items in the order of their keys, one partition after the other. An item's key is its effective
 * partition key (a hash), a slash and its id. The store is sorted by that key, so no index is needed, and the
 * continuation is the last key. Within one logical partition the scan seeks to the requested ids. Across
 * several it reads all keys and filters them.
 */
import { asBuffer, assert } from '../../base/index.ts';
import {
  type ItemKey,
  idIn,
  itemKey,
  type KeyedText,
  type KeyRange,
  type PartitionHost,
  type SpanRead,
} from '../../partition/index.ts';
import type { EffectivePartitionKey, EpkRange } from '../../resource/index.ts';
import { compareStrings, isWithin } from '../../scan/index.ts';
import type { Part } from '../feeds/feed-sources.ts';
import type { IdRange } from '../model-operations.ts';
import type { OpenTransaction } from '../transactions/open-transaction.ts';
import type { ScanPage } from './scan-page.ts';

export interface KeyOrderScope {
  readonly host: Pick<PartitionHost, 'scanKeys'>;
  readonly parts: readonly Part[];
  readonly epkRange: EpkRange;
  /** Set if the scan covers one logical partition: then it can seek to the id bounds. */
  readonly soleKey: EffectivePartitionKey | undefined;
  readonly ids: IdRange;
  readonly after: ItemKey | undefined;
  readonly transaction: OpenTransaction | undefined;
}

/** Fills the page. Returns the key after which the next page starts; undefined at the end. */
export async function scanInKeyOrder(scope: KeyOrderScope, page: ScanPage): Promise<ItemKey | undefined> {
  const { from, to, slices, headId } = scope.ids;
  const isSought = scope.soleKey !== undefined;
  assert(isSought || (slices ?? headId) === undefined, 'slices and a head need a whole partition key');
  const last = await page.fill(batchesOf(scope, page), ({ key, text }) => {
    if (text === undefined) return;
    if (isSought || (isWithin(idIn(key), from, 1) && isWithin(idIn(key), to, -1))) page.offer(text);
  });
  return last?.key;
}

/**
 * After the first batch. Tombstones and filtered items would make a small page cost many reads of the store.
 */
const BATCH_SIZE_MIN = 16;
const DELETED_BATCH_SIZE = 64;

async function* batchesOf(scope: KeyOrderScope, page: ScanPage): AsyncGenerator<KeyedText[]> {
  const { soleKey, ids, transaction } = scope;
  const reverse = ids.isDescending === true;
  const bounds = keyBounds(scope);
  const ranges = rangesWithin(bounds, scope);
  for (const { record, partition } of reverse ? scope.parts.toReversed() : scope.parts) {
    if (partition.applied.isUnfinished) await partition.applied.unfinished;
    // `scanKeys` takes its snapshot in this same step.
    if (soleKey !== undefined && ids.headId !== undefined) {
      partition.demandOpen();
      const key = itemKey(soleKey, ids.headId);
      const present = partition.shown(partition.lookup(key));
      const body = (transaction ? transaction.read(partition, key, present) : present)?.body;
      if (body !== undefined) page.setHead(asBuffer(body));
    } else if (ranges.length === 0 || record.range.max <= bounds.from || record.range.min >= bounds.to)
      continue;
    const { batchSize: firstBatchSize, head } = page;
    // The cached lists of keys and of deleted spans describe only the present.
    const limits = transaction ? undefined : page.limits;
    const spans =
      ids.skipsDeleted && !transaction && soleKey !== undefined && head !== undefined
        ? partition.deletedSpans.open(soleKey, head, partition.applied.fenceGeneration, { ranges, reverse })
        : undefined;
    const read = spans?.ranges ?? ranges;
    const batches = scope.host.scanKeys(partition, {
      ranges: reverse ? read.toReversed() : read,
      reverse,
      batchSize: Math.max(spans ? DELETED_BATCH_SIZE : BATCH_SIZE_MIN, firstBatchSize),
      firstBatchSize,
      page:
        soleKey === undefined || limits === undefined
          ? undefined
          : { epk: soleKey, isDropped: spans?.isDeleted, ...limits },
    });
    if (transaction === undefined) yield* spans ? withoutDeleted(batches, spans, page) : batches;
    else yield* overlaid(batches, transaction.differences(partition), { ranges, reverse });
  }
}

/** The batches with the `differences` of a transaction in place of the present items. */
async function* overlaid(
  batches: AsyncIterable<KeyedText[]>,
  differences: ReturnType<OpenTransaction['differences']>,
  { ranges, reverse }: { readonly ranges: readonly KeyRange[]; readonly reverse: boolean },
): AsyncGenerator<KeyedText[]> {
  const compare = (a: KeyedText, b: KeyedText): number => (reverse ? -1 : 1) * compareStrings(a.key, b.key);
  const isRead = (key: ItemKey): boolean =>
    ranges.some(({ from, to }) => compareStrings(key, from) >= 0 && compareStrings(key, to) < 0);
  const left = [...differences]
    .flatMap(([key, put]) => (put && isRead(key) ? { key, text: asBuffer(put.body) } : []))
    .sort(compare);
  for await (const batch of batches) {
    const last = batch.at(-1);
    const beyond = last === undefined ? 0 : left.findIndex((one) => compare(one, last) > 0);
    const present = batch.map((one) => (differences.has(one.key) ? { key: one.key, text: undefined } : one));
    // The sort is stable, so the version that the transaction sees comes before its key's placeholder.
    yield [...left.splice(0, beyond < 0 ? left.length : beyond), ...present].sort(compare);
  }
  yield left;
}

async function* withoutDeleted(
  batches: AsyncIterable<KeyedText[]>,
  spans: SpanRead,
  page: ScanPage,
): AsyncGenerator<KeyedText[]> {
  try {
    for await (const batch of batches)
      yield batch.map(({ key, text }) => ({ key, text: text && spans.admits(key, text) ? text : undefined }));
  } finally {
    spans.close();
    page.unsweptCount = spans.unsweptCount;
  }
}

const higher = (a: string, b: string): string => (compareStrings(a, b) >= 0 ? a : b);
const lower = (a: string, b: string): string => (compareStrings(a, b) <= 0 ? a : b);

function keyBounds({ epkRange, soleKey, ids, after }: KeyOrderScope): KeyRange {
  let { min, max } = epkRange;
  if (soleKey !== undefined) {
    const { from, to } = ids;
    if (from) min = higher(min, itemKey(soleKey, from.isInclusive ? from.value : successor(from.value)));
    if (to) max = lower(max, itemKey(soleKey, to.isInclusive ? successor(to.value) : to.value));
  }
  if (after === undefined) return { from: min, to: max };
  return ids.isDescending === true
    ? { from: min, to: lower(max, after) }
    : { from: higher(min, successor(after)), to: max };
}

/** The ranges to read, in ascending order. */
function rangesWithin(bounds: KeyRange, { soleKey, ids: { slices } }: KeyOrderScope): KeyRange[] {
  const ranges =
    soleKey === undefined || slices === undefined
      ? [bounds]
      : slices.map(({ from, to }) => ({
          from: higher(bounds.from, itemKey(soleKey, from)),
          to: lower(bounds.to, itemKey(soleKey, to)),
        }));
  return ranges.filter(({ from, to }) => compareStrings(from, to) < 0);
}

function successor(text: string): string {
  return `${text}\0`;
}
