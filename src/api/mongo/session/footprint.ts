/**
 * Records a transaction's writes and reads. The writes are replayed if their shard moves before the commit.
 * The reads are validated if the shards opened the snapshot at different moments.
 */
import { crc32 } from 'node:zlib';
import { type AccountState, shardOf } from '../../../account/index.ts';
import {
  type Change,
  type ItemTransaction,
  partitionOfKey,
  type ReadSet,
  uniqueViolationOf,
} from '../../../engine/index.ts';
import { etagWithin } from '../../../resource/index.ts';
import type { Collection, DocumentKey, Namespace } from '../catalog/collection.ts';
import { hasMovedSince, shardOfKey } from './placement.ts';
import { type DocumentPlace, writeConflict } from './transaction-errors.ts';

/** Beyond this many reads of a collection in one shard, a validation covers all its documents there. */
const READ_KEYS_MAX = 50_000;
const KEY_OVERHEAD_BYTES = 128;

/** What was read of one collection in one shard. */
interface Reads {
  /** The collection's definition at the first read. */
  readonly collection: Collection;
  readonly shard: number;
  /** Undefined: too many to list. */
  keys: Map<string, DocumentKey> | undefined;
}

export interface Write extends DocumentPlace {
  readonly change: Change;
  /** The fingerprint of the document before this write. */
  readonly found: string | undefined;
}

export interface ShardReads {
  readonly shard: number;
  readonly path: Namespace;
  readonly reads: ReadSet[];
}

export class Footprint {
  /** By the rid of the container and the shard. */
  readonly #reads = new Map<string, Reads>();
  readonly writes: Write[] = [];

  /** Records a read. Returns the bytes of memory that the record adds. */
  noteRead({ collection, key }: DocumentPlace): number {
    const shard = shardOfKey(collection.record, key.partitionKey);
    const part = `${collection.record.rid} ${shard}`;
    const reads = this.#reads.get(part) ?? { collection, shard, keys: new Map() };
    this.#reads.set(part, reads);
    const name = collection.shardKey === undefined ? key.id : JSON.stringify([key.partitionKey, key.id]);
    if (reads.keys === undefined || reads.keys.has(name)) return 0;
    reads.keys.set(name, key);
    if (reads.keys.size > READ_KEYS_MAX) reads.keys = undefined;
    return name.length + KEY_OVERHEAD_BYTES;
  }

  readsByShard(): ShardReads[] {
    const byShard = new Map<number, ShardReads>();
    for (const one of this.#reads.values()) {
      const { shard } = one;
      const known = byShard.get(shard) ?? { shard, path: one.collection.path, reads: [] };
      known.reads.push(readSetOf(one));
      byShard.set(shard, known);
    }
    return [...byShard.values()];
  }

  /** The shards that hold the written documents at present. */
  shardsOfWrites({ containers }: AccountState): Set<number> {
    return new Set(
      this.writes.map(({ collection: { record }, key }) =>
        shardOfKey(containers[record.rid] ?? record, key.partitionKey),
      ),
    );
  }

  /**
   * Whether written documents have left the shard that has the snapshot, and are now all in one shard again.
   */
  hasMoved({ containers }: AccountState): boolean {
    const shards = new Set<number>();
    let isMoved = false;
    for (const { collection, key } of this.writes) {
      const now = containers[collection.record.rid];
      if (now === undefined) return false;
      const partition = partitionOfKey(now, key.partitionKey);
      shards.add(shardOf(now, partition));
      isMoved ||= hasMovedSince(collection.record, partition);
    }
    return isMoved && shards.size === 1;
  }

  /**
   * The arguments of a `transactMany` that repeats the writes on a shard without the snapshot. It detects
   * conflicts by comparing fingerprints.
   */
  replay(): { readonly places: DocumentPlace[]; readonly body: (parts: readonly ItemTransaction[]) => void } {
    const writes = [...this.writes];
    const firstWrites = [...new Map(writes.toReversed().map((write) => [nameOf(write), write])).values()];
    const partitionOf = ({ collection, key }: DocumentPlace) =>
      JSON.stringify([collection.record.rid, key.partitionKey]);
    const places = new Map(writes.map((place) => [partitionOf(place), place]));
    const body = (parts: readonly ItemTransaction[]) => {
      const byName = new Map([...places.keys()].map((name, at) => [name, parts[at] as ItemTransaction]));
      const partOf = (place: DocumentPlace) => byName.get(partitionOf(place)) as ItemTransaction;
      // Read all documents before throwing on a mismatch, so that a remote shard can supply them all in one
      // round trip.
      const present = firstWrites.map((write) => fingerprintOf(partOf(write).get(write.key.id)?.body));
      if (firstWrites.some(({ found }, at) => found !== present[at])) throw writeConflict();
      try {
        for (const write of writes) partOf(write).write(write.key.id, write.change);
      } catch (error) {
        throw uniqueViolationOf(error) === undefined ? error : writeConflict();
      }
    };
    return { places: [...places.values()], body };
  }

  clear(): void {
    this.#reads.clear();
    this.writes.length = 0;
  }
}

/** Identifies a document in the account. */
export function nameOf({ collection, key }: DocumentPlace): string {
  return JSON.stringify([collection.record.rid, key.partitionKey, key.id]);
}

function readSetOf({ collection: { record }, shard, keys }: Reads): ReadSet {
  const containerRid = record.rid;
  if (keys !== undefined) return { containerRid, keys: [...keys.values()] };
  const own = record.partitions.filter((one) => shardOf(record, one) === shard);
  return { containerRid, keys: undefined, epkRanges: own.map(({ range }) => range) };
}

/**
 * Identifies a version of a document. The etag is not enough: a merge of concurrent edits changes the body
 * but keeps the winner's etag.
 */
export function fingerprintOf(row: Buffer | undefined): string {
  return row === undefined ? '' : `${etagWithin(row)} ${crc32(row)}`;
}
