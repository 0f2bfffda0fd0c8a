/**
 * The change feed's latest-version mode: the items that have changed, in their current state.
 *
 * For each entry that is new to the reader, the feed reports every item that the entry touched, because even
 * a write that is not visible may have affected which version is. An item is deferred only if its visible
 * version is also new to the reader, and therefore comes later in the log. So for a reader that reaches the
 * end, the last report of each item is its current state.
 *
 * An idle update that kept the item's present version is no change: the feed skips it, and defers nothing to
 * it.
 */

import type { HybridTime, VersionVector } from '../../causality/index.ts';
import type { Lsn } from '../../log/index.ts';
import { etagOf, keptEtagOf, type StoredPut } from '../../merge/index.ts';
import { dotOfEtag, timeOfEtag } from '../../resource/index.ts';
import type { Store } from '../../store/index.ts';
import { type Change, decodeEntry, type EntryHead, itemKeysIn } from '../codec/entry.ts';
import { candidateOf, type HeldItem } from '../codec/held-item.ts';
import type { ItemKey } from '../codec/item-key.ts';
import type { LogBase } from '../history/partition-history.ts';
import { holds } from '../history/split-lineage.ts';
import type { PartitionReader } from '../partition-reader.ts';
import { loadItem } from '../stored/item-loader.ts';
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
    for await (const { dot, time, items } of indexedWrites(
      this.#store,
      this.#partition.number,
      seen,
      base.vector,
    )) {
      if (this.isFull || isOverdue()) return false;
      seen.advance(dot.origin, dot.n);
      for (const { key, keptEtag } of items)
        if (holds(range, key)) this.#tell(key, time, base.lsn, () => keptEtag);
      await turn();
    }
    seen.join(base.vector);
    return true;
  }

  take(bytes: Uint8Array, { time }: EntryHead, lsn: Lsn): number {
    let count = 0;
    let kept: Map<ItemKey, string | undefined> | undefined;
    const keptEtag = (key: ItemKey): string | undefined => {
      kept ??= new Map(decodeEntry(bytes).changes.map(keyAndKeptEtag));
      return kept.get(key);
    };
    for (const key of itemKeysIn(bytes)) {
      if (!holds(this.#request.range, key)) continue;
      this.#tell(key, time, lsn, keptEtag);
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

  /** Reports the item, unless it is deferred. The other arguments describe the entry that touched it. */
  #tell(key: ItemKey, time: HybridTime, lsn: Lsn, keptEtag: (key: ItemKey) => string | undefined): void {
    const item = this.#itemAt(key, lsn);
    if (item === undefined) return;
    // An item that lost a unique value to another is still reported, because it can become visible again
    // without a further write.
    const { deletions, expiry } = this.#partition;
    const put = deletions.hides(item) ? undefined : expiry.shown(candidateOf(item));
    const kept = put && put.patch?.merged === undefined ? keptEtagOf(put) : undefined;
    const changed = kept === undefined ? (put?.time ?? 0) : timeOfEtag(kept);
    // An entry older than `since` may be the last of several merged patches, to which newer ones deferred.
    if (Math.max(time, changed) < this.#request.since) return;
    this.basedOn = Math.max(this.basedOn, item.lsn);
    if (put === undefined) return;
    const { seen } = this.#request;
    if (kept === undefined ? isAhead(put, seen) : isEtagAhead(kept, seen) || keptEtag(key) === kept) return;
    const etag = etagOf(put);
    if (this.#shown.get(key) === etag) return;
    this.#shown.set(key, etag);
    this.items.push({ lsn: seen.total(), put });
    this.bytes += put.body.length;
  }
}

function keyAndKeptEtag({ itemKey, operation }: Change): [ItemKey, string | undefined] {
  return [itemKey, operation.kind === 'put' ? keptEtagOf(operation) : undefined];
}

/** False for a merged version, whose etag names no write. */
function isEtagAhead(etag: string, seen: VersionVector): boolean {
  const dot = dotOfEtag(etag);
  return dot !== undefined && seen.get(dot[0]) < dot[1];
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
