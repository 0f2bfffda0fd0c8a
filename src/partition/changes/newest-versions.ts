/**
 * The change feed's latest-version mode: the items that have changed, in their current state.
 *
 * For each entry that is new to the reader, the feed reports every item that the entry touched, because even
 * a write that is not visible may have affected which version is. An item is deferred only if its visible
 * version is also new to the reader, and therefore comes later in the log. So for a reader that reaches the
 * end, the last report of each item is its current state.
 */

import type { HybridTime, VersionVector } from '../../causality/index.ts';
import type { Lsn } from '../../log/index.ts';
import { etagOf, type StoredPut } from '../../merge/index.ts';
import type { Store } from '../../store/index.ts';
import type { HeldItem } from '../cache/held-item.ts';
import { candidateOf } from '../cache/item-cache.ts';
import type { LogBase } from '../checkpoint/partition-history.ts';
import { type EntryHead, itemKeysIn } from '../codec/entry.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { holds } from '../host/split-lineage.ts';
import type { PartitionReader } from '../partition-reader.ts';
import { loadItem } from '../read/item-loader.ts';
import { indexedWrites } from './change-index.ts';
import { type ChangeScan, type ChangesRequest, type Scanned, scanChanges } from './change-scan.ts';

export interface ChangedItem {
  /** How many writes the reader has received, this one included. The same for all items of a transaction. */
  readonly lsn: number;
  readonly put: StoredPut;
}

export interface ChangedItems extends Scanned {
  readonly items: readonly ChangedItem[];
  /** The total size of the items' texts. */
  readonly bytes: number;
}

/** Reads a page of the changed items' newest versions. Resolves once they are durable here. */
export async function readNewest(
  partition: PartitionReader,
  store: Store,
  request: ChangesRequest,
): Promise<ChangedItems> {
  const scan = new NewestVersions(partition, store, request);
  const scanned = await scanChanges(partition, request, scan);
  return { ...scanned, items: scan.items, bytes: scan.bytes };
}

class NewestVersions implements ChangeScan {
  readonly items: ChangedItem[] = [];
  bytes = 0;
  basedOn: Lsn = 0;
  readonly #partition: PartitionReader;
  readonly #store: Store;
  readonly #request: ChangesRequest;
  /** By item, the etag of the version that was reported last. */
  readonly #shown = new Map<ItemKey, string>();
  /** The states of deferred items, kept until the scan reaches the entry that produced each. */
  readonly #awaited = new Map<ItemKey, HeldItem>();

  constructor(partition: PartitionReader, store: Store, request: ChangesRequest) {
    this.#partition = partition;
    this.#store = store;
    this.#request = request;
  }

  get isFull(): boolean {
    const { itemCountMax, bytesMax } = this.#request;
    return this.items.length >= itemCountMax || this.bytes >= bytesMax;
  }

  async takeTrimmed(base: LogBase): Promise<boolean> {
    const { seen, range, turn, isOverdue } = this.#request;
    for await (const { dot, time, keys } of indexedWrites(
      this.#store,
      this.#partition.number,
      seen,
      base.vector,
    )) {
      if (this.isFull || isOverdue()) return false;
      seen.advance(dot.origin, dot.n);
      for (const key of keys) if (holds(range, key)) this.#tell(key, time, base.lsn);
      await turn();
    }
    seen.join(base.vector);
    return true;
  }

  take(bytes: Uint8Array, { time }: EntryHead, lsn: Lsn): number {
    let count = 0;
    for (const key of itemKeysIn(bytes)) {
      if (!holds(this.#request.range, key)) continue;
      this.#tell(key, time, lsn);
      count += 1;
    }
    return count;
  }

  /**
   * The item in a state that includes the entry at `lsn`. A deferred item keeps the state for which it was
   * deferred, even if it has been written since. Otherwise a busy item would be deferred forever.
   */
  #itemAt(key: ItemKey, lsn: Lsn): HeldItem | undefined {
    const awaited = this.#awaited.get(key);
    const item =
      awaited !== undefined && lsn <= awaited.lsn ? awaited : glance(this.#partition, this.#store, key);
    if (item !== undefined && lsn < item.lsn) this.#awaited.set(key, item);
    else this.#awaited.delete(key);
    return item;
  }

  /** Reports the item, unless it is deferred. `time` and `lsn` belong to the entry that touched it. */
  #tell(key: ItemKey, time: HybridTime, lsn: Lsn): void {
    const item = this.#itemAt(key, lsn);
    if (item === undefined) return;
    // An item that lost a unique value to another is still reported, because it can become visible again
    // without a further write.
    const { deletions, expiry } = this.#partition;
    const put = deletions.hides(item) ? undefined : expiry.shown(candidateOf(item));
    // An entry older than `since` may be the last of several merged patches, to which newer ones deferred.
    if (Math.max(time, put?.time ?? 0) < this.#request.since) return;
    this.basedOn = Math.max(this.basedOn, item.lsn);
    if (put === undefined || isAhead(put, this.#request.seen)) return;
    const etag = etagOf(put);
    if (this.#shown.get(key) === etag) return;
    this.#shown.set(key, etag);
    this.items.push({ lsn: this.#request.seen.total(), put });
    this.bytes += put.body.length;
  }
}

/** Looks up an item without caching it, so that a long feed read does not evict the items in use. */
export function glance(
  { items: { dirty, cache }, number }: PartitionReader,
  store: Pick<Store, 'get'>,
  key: ItemKey,
): HeldItem | undefined {
  return dirty.get(key) ?? cache.get(key) ?? loadItem(store, number, key);
}

/** Whether a write that contributes to this version is still new to a reader that has received `seen`. */
export function isAhead({ dot, patch }: StoredPut, seen: VersionVector): boolean {
  return (patch?.merged ?? [dot]).some((one) => !seen.covers(one));
}
