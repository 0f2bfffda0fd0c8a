/**
 * Snapshots of all partitions of a shard (decision 133). Opening one copies nothing. While any is open, each
 * change of an item saves the previous version here, and readers overlay the current state with those.
 */
import { memoryCap } from '../../base/index.ts';
import { sameDot } from '../../causality/index.ts';
import type { Incarnation, StoredPut } from '../../merge/index.ts';
import type { ItemKey } from '../codec/item-key.ts';

const VERSION_OVERHEAD_BYTES = 200;
const SNAPSHOTS_MAX = 20_000;

/** A partition. */
interface Source {
  readonly applied: { readonly lsn: number; readonly isUnfinished: boolean; finish(): void };
  holds(key: ItemKey): boolean;
}

/** An item that has changed since a snapshot. */
export interface ChangedItem {
  readonly key: ItemKey;
  /** As the snapshot shows it; undefined if it did not exist. */
  readonly earlier: StoredPut | undefined;
  /** The number under which it is visible at present. */
  readonly present: Incarnation | undefined;
}

/** One state of a shard, writes in flight included. */
export interface ShardSnapshot {
  /** False once the snapshot is closed or evicted, and for a partition whose earlier changes it missed. */
  covers(partition: Source): boolean;
  /** Undefined if the item has not changed. */
  find(partition: Source, key: ItemKey): ChangedItem | undefined;
  changed(partition: Source): ChangedItem[];
  close(): void;
}

interface Version {
  readonly item: KeptItem;
  readonly put: StoredPut | undefined;
  /** The number of the newest snapshot when the version was replaced. */
  readonly until: number;
}

interface KeptItem {
  readonly key: ItemKey;
  /** Oldest first. */
  readonly versions: Version[];
  present: Incarnation | undefined;
}

interface KeptPartition {
  /** The number of the first snapshot that covers this partition. */
  readonly since: number;
  /** Oldest first. */
  readonly versions: Version[];
  readonly items: Map<ItemKey, KeptItem>;
}

export class EarlierVersions {
  readonly #bytesMax: number;
  readonly #partitions = new WeakMap<Source, KeptPartition>();
  readonly #nonEmpty = new Set<KeptPartition>();
  /** The number of the newest snapshot when the partition's last long commit began. */
  readonly #beforeLongCommit = new WeakMap<Source, number>();
  /** The numbers of the open snapshots, oldest first. */
  readonly #open = new Set<number>();
  #newest = 0;
  #bytes = 0;

  constructor(bytesMax = memoryCap('earlierVersions')) {
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Registers a partition that has just opened. The children of a split share their parent's versions. */
  enter(partition: Source, parent?: Source): void {
    // A partition that already has entries was moved here or opened late, so open snapshots do not cover it.
    const since = partition.applied.lsn === 0 ? 0 : this.#newest + 1;
    const inherited = parent && this.#partitions.get(parent);
    this.#partitions.set(partition, inherited ?? { since, versions: [], items: new Map() });
  }

  open(): ShardSnapshot {
    if (this.#open.size >= SNAPSHOTS_MAX) this.#close(this.#oldest);
    const number = ++this.#newest;
    this.#open.add(number);
    return {
      covers: (partition) =>
        this.#open.has(number) && (this.#partitions.get(partition)?.since ?? Infinity) <= number,
      find: (partition, key) => {
        partition.applied.finish();
        const item = this.#partitions.get(partition)?.items.get(key);
        return item && changeSince(item, number);
      },
      changed: (partition) => {
        partition.applied.finish();
        const versions = this.#partitions.get(partition)?.versions ?? [];
        const later = versions
          .slice(firstSince(versions, number))
          .filter(({ item }) => partition.holds(item.key));
        return [...new Set(later.map(({ item }) => item))].flatMap((item) => changeSince(item, number) ?? []);
      },
      close: () => this.#close(number),
    };
  }

  /** A snapshot that opens while a long commit changes the partition's items shows all of its changes. */
  noteLongCommit(partition: Source): void {
    this.#beforeLongCommit.set(partition, this.#newest);
  }

  /** Records that an item's visible version has changed from `old` to `now`. */
  note(partition: Source, key: ItemKey, old: StoredPut | undefined, now: StoredPut | undefined): void {
    const kept = this.#open.size === 0 ? undefined : this.#partitions.get(partition);
    if (kept === undefined || isSameVersion(old, now)) return;
    const until = partition.applied.isUnfinished
      ? (this.#beforeLongCommit.get(partition) ?? 0)
      : this.#newest;
    if (until < this.#newest && until < this.#oldest) return;
    const item = kept.items.get(key) ?? { key, versions: [], present: undefined };
    item.present = now?.incarnation;
    if (item.versions.at(-1)?.until === until) return;
    const version = { item, put: old, until };
    item.versions.push(version);
    kept.items.set(key, item);
    // The other children of a split may have added later versions meanwhile.
    if (until === this.#newest) kept.versions.push(version);
    else kept.versions.splice(firstSince(kept.versions, until + 1), 0, version);
    this.#nonEmpty.add(kept);
    this.#bytes += bytesOf(version);
    while (this.#bytes > this.#bytesMax) this.#close(this.#oldest);
  }

  get #oldest(): number {
    return this.#open.values().next().value ?? Infinity;
  }

  #close(number: number): void {
    const wasOldest = number === this.#oldest;
    this.#open.delete(number);
    if (!wasOldest) return;
    for (const kept of this.#nonEmpty) {
      for (const version of kept.versions.splice(0, firstSince(kept.versions, this.#oldest))) {
        const { item } = version;
        this.#bytes -= bytesOf(version);
        item.versions.shift();
        if (item.versions.length === 0) kept.items.delete(item.key);
      }
      if (kept.versions.length === 0) this.#nonEmpty.delete(kept);
    }
  }
}

function changeSince({ key, versions, present }: KeptItem, snapshot: number): ChangedItem | undefined {
  const version = versions[firstSince(versions, snapshot)];
  return version && { key, earlier: version.put, present };
}

/** The position of the first version that was replaced after the snapshot was opened. */
function firstSince(versions: readonly Version[], snapshot: number): number {
  let [from, to] = [0, versions.length];
  while (from < to) {
    const middle = (from + to) >>> 1;
    if ((versions[middle] as Version).until >= snapshot) to = middle;
    else from = middle + 1;
  }
  return from;
}

function bytesOf({ item, put }: Version): number {
  return VERSION_OVERHEAD_BYTES + item.key.length + (put?.body.length ?? 0);
}

/** The dot alone would not do: a merge of concurrent edits changes the body under the winner's dot. */
function isSameVersion(a: StoredPut | undefined, b: StoredPut | undefined): boolean {
  if (a === b || a === undefined || b === undefined) return a === b;
  return (
    (b.isIdle || sameDot(a.dot, b.dot)) &&
    a.incarnation === b.incarnation &&
    Buffer.compare(a.body, b.body) === 0
  );
}
