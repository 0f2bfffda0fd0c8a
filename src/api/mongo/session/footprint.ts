/** What a transaction has read and written, in the two forms in which a commit can validate it. */
import { crc32 } from 'node:zlib';
import { type AccountState, shardOf } from '../../../account/index.ts';
import { type Change, type ItemTransaction, type ReadSet, uniqueViolationOf } from '../../../engine/index.ts';
import { etagWithin } from '../../../resource/index.ts';
import type { Collection, DocumentKey, Namespace } from '../catalog/collection.ts';
import { hasMovedSince, partitionOfKey, shardOfKey } from './placement.ts';
import { type DocumentPlace, writeConflict } from './transaction-errors.ts';

/** Of a collection with more reads than this in one shard, any change there conflicts. */
const READ_KEYS_MAX = 50_000;
const KEY_OVERHEAD_BYTES = 128;

/** What was read of one collection in one shard. */
interface Reads {
  /** As of the first read. */
  readonly collection: Collection;
  readonly shard: number;
  /** Undefined: too many to list. */
  documents: Map<string, { readonly key: DocumentKey; readonly fingerprint: string }> | undefined;
}

export type Write = DocumentPlace & { readonly change: Change };

export interface ShardReads {
  readonly shard: number;
  readonly path: Namespace;
  readonly reads: ReadSet[];
}

export class Footprint {
  /** By the rid of the container and the shard. Every written document was read first. */
  readonly #reads = new Map<string, Reads>();
  readonly writes: Write[] = [];

  /** Returns the bytes of memory that this takes. */
  noteRead({ collection, key }: DocumentPlace, row: Buffer | undefined): number {
    const shard = shardOfKey(collection.record, key.partitionKey);
    const part = `${collection.record.rid} ${shard}`;
    const reads = this.#reads.get(part) ?? { collection, shard, documents: new Map() };
    this.#reads.set(part, reads);
    const name = collection.shardKey === undefined ? key.id : JSON.stringify([key.partitionKey, key.id]);
    if (reads.documents === undefined || reads.documents.has(name)) return 0;
    reads.documents.set(name, { key, fingerprint: fingerprintOf(row) });
    if (reads.documents.size > READ_KEYS_MAX) reads.documents = undefined;
    return name.length + KEY_OVERHEAD_BYTES;
  }

  /** The shard of the writes; undefined without any. */
  get shard(): number | undefined {
    const [first] = this.writes;
    return first && shardOfKey(first.collection.record, first.key.partitionKey);
  }

  /** For the shard that has the snapshot. */
  readSets(): ReadSet[] {
    return this.#validated().map(readSetOf);
  }

  /** The reads in each shard but that of the writes. */
  readsElsewhere(): ShardReads[] {
    const own = this.shard;
    const byShard = new Map<number, ShardReads>();
    for (const one of this.#reads.values()) {
      const { shard } = one;
      const known = byShard.get(shard) ?? { shard, path: one.collection.path, reads: [] };
      known.reads.push(readSetOf(one));
      if (shard !== own) byShard.set(shard, known);
    }
    return [...byShard.values()];
  }

  /** Whether the documents have moved away from the snapshot, and are together again. */
  hasMoved({ containers }: AccountState): boolean {
    const shards = new Set<number>();
    let isMoved = false;
    for (const { collection, documents } of this.#validated()) {
      const now = containers[collection.record.rid];
      if (now === undefined || documents === undefined) return false;
      for (const { key } of documents.values()) {
        const partition = partitionOfKey(now, key.partitionKey);
        shards.add(shardOf(now, partition));
        isMoved ||= hasMovedSince(collection.record, partition);
      }
    }
    return isMoved && shards.size === 1;
  }

  /** For a shard without the snapshot: the arguments of a `transactMany` that compares fingerprints. */
  replay(): { readonly places: DocumentPlace[]; readonly body: (parts: readonly ItemTransaction[]) => void } {
    const reads = this.#validated().flatMap(({ collection, documents }) => {
      if (documents === undefined) throw writeConflict();
      return [...documents.values()].map((read) => ({ collection, ...read }));
    });
    const nameOf = ({ collection, key }: DocumentPlace) =>
      JSON.stringify([collection.record.rid, key.partitionKey]);
    const places = new Map([...this.writes, ...reads].map((place) => [nameOf(place), place]));
    const body = (parts: readonly ItemTransaction[]) => {
      const byName = new Map([...places.keys()].map((name, at) => [name, parts[at] as ItemTransaction]));
      const partOf = (place: DocumentPlace) => byName.get(nameOf(place)) as ItemTransaction;
      // All are read before the first mismatch throws, so that a remote shard corrects them at once.
      const found = reads.map((read) => fingerprintOf(partOf(read).get(read.key.id)?.body));
      if (reads.some(({ fingerprint }, at) => fingerprint !== found[at])) throw writeConflict();
      try {
        for (const write of this.writes) partOf(write).write(write.key.id, write.change);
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

  /** The reads that the commit itself validates: those in the shard of the writes. */
  #validated(): Reads[] {
    const own = this.shard;
    return [...this.#reads.values()].filter(({ shard }) => shard === own);
  }
}

function readSetOf({ collection: { record }, shard, documents }: Reads): ReadSet {
  const containerRid = record.rid;
  if (documents !== undefined) return { containerRid, keys: [...documents.values()].map(({ key }) => key) };
  const own = record.partitions.filter((one) => shardOf(record, one) === shard);
  return { containerRid, keys: undefined, epkRanges: own.map(({ range }) => range) };
}

/** An etag alone would not do: a merge of concurrent edits changes the body under the winner's etag. */
function fingerprintOf(row: Buffer | undefined): string {
  return row === undefined ? '' : `${etagWithin(row)} ${crc32(row)}`;
}
