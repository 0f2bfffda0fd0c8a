/** Scans in key order, one partition after the other. The continuation is the last key. */
import { type ItemKey, idIn, itemKey, type KeyedText, type PartitionHost } from '../../partition/index.ts';
import type { EffectivePartitionKey, EpkRange } from '../../resource/index.ts';
import { compareForOrder, isWithin } from '../../scan/index.ts';
import type { Part } from '../feeds/feed-sources.ts';
import type { IdRange } from '../model-operations.ts';
import type { ScanPage } from './scan-page.ts';

export interface KeyOrderScope {
  readonly host: Pick<PartitionHost, 'scanKeys'>;
  readonly parts: readonly Part[];
  readonly epkRange: EpkRange;
  /** Set if the scan covers one logical partition: then it can seek to the id bounds. */
  readonly soleKey: EffectivePartitionKey | undefined;
  readonly ids: IdRange;
  readonly after: ItemKey | undefined;
}

/** Fills the page. Returns the key after which the next page starts; undefined at the end. */
export async function scanInKeyOrder(scope: KeyOrderScope, page: ScanPage): Promise<ItemKey | undefined> {
  const { from, to } = scope.ids;
  const last = await page.fill(batchesOf(scope, page), ({ key, text }) => {
    const id = idIn(key);
    if (text !== undefined && isWithin(id, from, 1) && isWithin(id, to, -1)) page.offer(text);
  });
  return last?.key;
}

/**
 * After the first batch. Tombstones and filtered items would make a small page cost many reads of the store.
 */
const BATCH_SIZE_MIN = 16;

async function* batchesOf(scope: KeyOrderScope, page: ScanPage): AsyncGenerator<KeyedText[]> {
  const { from, to } = keyBounds(scope);
  if (compareForOrder(from, to) >= 0) return;
  const reverse = scope.ids.isDescending === true;
  for (const { record, partition } of reverse ? scope.parts.toReversed() : scope.parts) {
    if (record.range.max <= from || record.range.min >= to) continue;
    const batchSize = Math.max(BATCH_SIZE_MIN, page.batchSize);
    yield* scope.host.scanKeys(partition, { from, to, reverse, batchSize, firstBatchSize: page.batchSize });
  }
}

function keyBounds({ epkRange, soleKey, ids, after }: KeyOrderScope): { from: string; to: string } {
  const lower = [epkRange.min];
  const upper = [epkRange.max];
  if (soleKey !== undefined) {
    const { from, to } = ids;
    if (from) lower.push(itemKey(soleKey, from.isInclusive ? from.value : successor(from.value)));
    if (to) upper.push(itemKey(soleKey, to.isInclusive ? successor(to.value) : to.value));
  }
  if (after !== undefined) {
    if (ids.isDescending === true) upper.push(after);
    else lower.push(successor(after));
  }
  return { from: lower.sort(compareForOrder).at(-1) as string, to: upper.sort(compareForOrder)[0] as string };
}

function successor(text: string): string {
  return `${text}\0`;
}
