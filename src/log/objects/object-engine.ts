/**
 * Adds object storage to a log in PostgreSQL. A *stream* is the log of one shard. The database stores it as
 * rows, each a *batch* of consecutive entries of one partition. Old batches move into an object (a *pack*),
 * and one row with a reference takes their place. Reads follow such references. A `claim` identifies the
 * current leader, and the database refuses changes under any other.
 */
import { assert, SerialQueue } from '../../base/index.ts';
import type { Batch, Lsn, PartitionNumber } from '../log.ts';
import { packReferenceOf } from '../remote/batch.ts';
import type { LogEngine } from '../remote/log-engine.ts';
import { ObjectBlobs } from './object-blobs.ts';
import type { ObjectRows } from './object-rows.ts';
import type { ObjectStorage } from './object-storage.ts';
import { readPack } from './packs.ts';

/** A stream whose old batches and blobs may be in objects. Commits go to the database alone. */
export class ObjectEngine implements LogEngine {
  readonly database: LogEngine;
  readonly storage: ObjectStorage;
  /** The stream's name, which begins the keys of its objects. */
  readonly stream: string;
  readonly peek: LogEngine['peek'];
  readonly swap: LogEngine['swap'];
  readonly snapshot: LogEngine['snapshot'];
  readonly slice?: NonNullable<LogEngine['slice']>;
  /** A purge and a pack that ran together could deadlock on their rows. */
  readonly #deletions = new SerialQueue();
  /** Incremented before and after a pack replaces rows, so it is odd during one. */
  #packSteps = 0;

  constructor(database: LogEngine, storage: ObjectStorage, stream: string) {
    this.database = database;
    this.storage = storage;
    this.stream = stream;
    this.peek = () => database.peek();
    this.swap = (expected, next, group) => database.swap(expected, next, group);
    this.snapshot = () => database.snapshot();
    if (database.slice !== undefined) this.slice = database.slice.bind(database);
  }

  /** @throws ObjectOutageError, LogEngineError */
  async read(partition: PartitionNumber, fromLsn: Lsn, bytesMax: number): Promise<Batch[]> {
    const rows = await this.#readRows(partition, fromLsn, bytesMax);
    const reference = rows[0] && packReferenceOf(rows[0]);
    if (reference === undefined) {
      const packed = rows.findIndex((row) => packReferenceOf(row) !== undefined);
      return packed < 0 ? rows : rows.slice(0, packed);
    }
    const batches: Batch[] = [];
    let bytes = 0;
    for (const batch of await readPack(this.storage, partition, reference)) {
      if (batch.lastLsn < fromLsn) continue;
      batches.push(batch);
      bytes += batch.data.length;
      if (bytes > bytesMax) break;
    }
    return batches;
  }

  /**
   * Retries a read that overlapped a pack, which may delete a large batch's slices. An error would end the
   * term.
   */
  async #readRows(partition: PartitionNumber, fromLsn: Lsn, bytesMax: number): Promise<Batch[]> {
    const steps = this.#packSteps;
    return this.database.read(partition, fromLsn, bytesMax).catch((error: unknown) => {
      if (steps === this.#packSteps && steps % 2 === 0) throw error;
      return this.database.read(partition, fromLsn, bytesMax);
    });
  }

  purge(): Promise<void> {
    return this.#deletions.take(() => this.database.purge());
  }

  /** See `ObjectRows.pack`. */
  pack(claim: string, reference: Batch): Promise<void> {
    return this.#deletions.take(async () => {
      this.#packSteps++;
      await this.objectRows(claim)
        .pack(reference)
        .finally(() => this.#packSteps++);
    });
  }

  blobs(claim: string): ObjectBlobs {
    const inline = this.database.blobs?.(claim);
    assert(inline !== undefined, 'a database with object rows has blobs');
    return new ObjectBlobs(this.storage, inline, this.objectRows(claim));
  }

  objectRows(claim: string): ObjectRows {
    const rows = this.database.objectRows?.(claim);
    assert(rows !== undefined, 'only a log in PostgreSQL gets object storage');
    return rows;
  }

  close(): void {
    this.database.close();
  }
}
