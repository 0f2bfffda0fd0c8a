/**
 * The change feed in its latest version mode: what has changed, shown as it is now.
 *
 * An entry that is new to the reader is told by showing the items that it touched, whatever it did to them:
 * what they show may be due to it even where it is not what they show. Only an item whose visible version is
 * itself new to the reader, and so stands further on in the log, is left for then. So whoever reads to the
 * end was shown each item last as it is.
 */

import type { HybridTime, VersionVector } from '../../causality/index.ts';
import type { Lsn } from '../../log/index.ts';
import { etagOf, type StoredPut } from '../../merge/index.ts';
import type { Store } from '../../store/index.ts';
import { candidateOf, type HeldItem } from '../cache/item-cache.ts';
import type { LogBase } from '../checkpoint/partition-history.ts';
import { type EntryHead, itemKeysIn } from '../codec/entry.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { holds } from '../host/split-lineage.ts';
import type { PartitionReader } from '../partition-interfaces.ts';
import { loadItem } from '../read/item-loader.ts';
import { indexedWrites } from './change-index.ts';
import { type ChangeScan, type ChangesRequest, type Scanned, scanChanges } from './change-scan.ts';

export interface ChangedItem {
  /** How many writes the reader was told of with this one: the same for all items of a transaction. */
  readonly lsn: number;
  readonly put: StoredPut;
}

export interface ChangedItems extends Scanned {
  readonly items: readonly ChangedItem[];
  /** Of their texts. */
  readonly bytes: number;
}

/** The newest versions of what has changed, and all of it durable here. */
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
  /** The last entry that what was looked at rests on. */
  basedOn: Lsn = 0;
  readonly #partition: PartitionReader;
  readonly #store: Store;
  readonly #request: ChangesRequest;
  /** By item, the version that was shown last. */
  readonly #shown = new Map<ItemKey, string>();
  /** Items as they were when an entry still to come had touched them last. */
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
   * The item with the entry at `lsn` in it. What it was left for is shown when that is reached, though it was
   * written again meanwhile: a busy item would else be left for later for ever.
   */
  #itemAt(key: ItemKey, lsn: Lsn): HeldItem | undefined {
    const awaited = this.#awaited.get(key);
    const item =
      awaited !== undefined && lsn <= awaited.lsn ? awaited : glance(this.#partition, this.#store, key);
    if (item !== undefined && lsn < item.lsn) this.#awaited.set(key, item);
    else this.#awaited.delete(key);
    return item;
  }

  /** `time` and `lsn`: of the entry that touched the item. */
  #tell(key: ItemKey, time: HybridTime, lsn: Lsn): void {
    const item = this.#itemAt(key, lsn);
    if (item === undefined) return;
    // One that gave way to another over a unique value is shown like one that was there until just now: it
    // may come back without being written again.
    const put = this.#partition.expiry.shown(candidateOf(item));
    // An entry that is too old may be the last of patches that merge: newer ones were left for it.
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

/** An item as its partition finds it, but nothing is kept: a long read must not push out what others use. */
export function glance(
  { dirty, cache, number }: PartitionReader,
  store: Pick<Store, 'get'>,
  key: ItemKey,
): HeldItem | undefined {
  return dirty.get(key) ?? cache.get(key) ?? loadItem(store, number, key);
}

/** Whether a reader that was told of `seen` will yet come across what makes this version. */
export function isAhead({ dot, patch }: StoredPut, seen: VersionVector): boolean {
  return (patch?.merged ?? [dot]).some((one) => !seen.covers(one));
}
