/** Reads a page of one logical partition from its cached key list, in one synchronous step. */
import { asBuffer } from '../../base/index.ts';
import type { Incarnation } from '../../merge/index.ts';
import type { EffectivePartitionKey } from '../../resource/index.ts';
import { type KeyRange, MAY_BE_DIRTY } from '../cache/key-list.ts';
import type { ItemKey } from '../codec/item-key.ts';
import type { PartitionReader } from '../partition-reader.ts';

/** A page that ends with the item that reaches either limit. */
export interface LogicalPage {
  readonly epk: EffectivePartitionKey;
  readonly countMax: number;
  readonly bytesMax: number;
  /** Tells the items that the caller drops. They count against neither limit. */
  readonly isDropped?: ((key: ItemKey, text: Buffer) => boolean) | undefined;
}

export interface KeyedText {
  readonly key: ItemKey;
  /** Undefined for a deleted or expired item, which is reported so that a page can end on it. */
  readonly text: Buffer | undefined;
}

/** Reads of the store block this thread. Beyond this many, a batch on the thread pool is better. */
const STORE_READS_MAX = 8;
const DROPPED_MAX = 64;

/**
 * The page's items. If more may follow, a last entry without text says so. Undefined if the list does not
 * reach the page's end, or the cache lacks too many of the documents.
 */
export function readListed(
  partition: PartitionReader,
  { ranges, reverse }: { readonly ranges: readonly KeyRange[]; readonly reverse: boolean },
  { epk, countMax, bytesMax, isDropped }: LogicalPage,
): KeyedText[] | undefined {
  const { expiry } = partition;
  const { cache, dirty } = partition.items;
  const list = cache.keyLists.get(epk);
  // While the deletion of a partition key is in force, listed items may be hidden.
  if (list === undefined || partition.deletions.inForce.length > 0) return undefined;
  const { keys, numbers } = list;
  const shown = expiry.asOfNow();
  const expires = expiry.hides;
  const rows: KeyedText[] = [];
  let [bytes, storeReads, dropped] = [0, 0, 0];
  const textAt = (at: number): Buffer | undefined => {
    const number = numbers[at] as Incarnation;
    const document = number === MAY_BE_DIRTY ? undefined : cache.document(number, cache.flushes);
    if (document !== undefined) return !expires || shown(document.put) ? document.text : undefined;
    const key = keys[at] as ItemKey;
    const put = partition.lookup(key)?.visible;
    if (put !== undefined && !dirty.has(key)) {
      numbers[at] = put.incarnation;
      storeReads++;
    }
    const body = shown(put)?.body;
    return body && asBuffer(body);
  };
  for (const range of ranges) {
    const covered = list.coveredStart(range, reverse);
    if (covered === undefined) return undefined;
    const [start, end] = [list.indexOf(covered.from), list.indexOf(covered.to)];
    for (let step = 0; step < end - start; step++) {
      const at = reverse ? end - 1 - step : start + step;
      const key = keys[at] as ItemKey;
      if (rows.length - dropped >= countMax || bytes >= bytesMax) {
        rows.push({ key, text: undefined });
        return rows;
      }
      const text = textAt(at);
      if (storeReads > STORE_READS_MAX || dropped > DROPPED_MAX) return undefined;
      if (text === undefined) continue;
      rows.push({ key, text });
      if (isDropped?.(key, text)) dropped++;
      else bytes += text.length;
    }
    if (covered.from !== range.from || covered.to !== range.to) return undefined;
  }
  return rows;
}
