/**
 * Encrypts a stream's batches and blobs on their way to PostgreSQL, etcd or object storage.
 *
 * The stream's wrapped data keys are the one entry of a partition that this wrapper hides. They change by the
 * same compare-and-swap as the log, so they are as durable as anything that they seal. A node unwraps them
 * before it claims the stream: one that lacks the key never leads, and so never judges or deletes anything.
 */
import { SerialQueue } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { BlobStore } from '../blob-store.ts';
import type { Lsn, PartitionNumber } from '../log.ts';
import { encodeBatch, entriesOf, openBatch, sealBatch, verifyBatch } from '../remote/batch.ts';
import {
  type Group,
  type LogEngine,
  LogEngineError,
  type StreamHead,
  type StreamSnapshot,
} from '../remote/log-engine.ts';
import { type DataKeys, isRotationDue, rotateDataKeys, unwrapDataKeys } from './data-keys.ts';
import { EncryptionKeyError, Keyring, MissingKeyError } from './keyring.ts';
import { streamBlobs } from './stream-blobs.ts';

type Batch = Group['batches'][number];

/** The largest number that PostgreSQL's column takes. */
const KEYS_PARTITION = 2 ** 31 - 1;
const KEYS_READ_BYTES = 1 << 20;

/** What a node gives to all its streams. */
export interface StreamEncryption {
  /** The keys of the node's file; none without one. */
  fileKeys(): Keyring;
  /** The id of the newest key that every reader has. While undefined, streams stay as they are. */
  agreedKey(): string | undefined;
  /** The streams that the node leads, each with the id of the key that it needs; undefined if plain. */
  readonly led?: Map<object, string | undefined>;
  readonly onRefusal?: (error: EncryptionKeyError) => void;
}

export class SealedEngine implements LogEngine {
  readonly slice?: NonNullable<LogEngine['slice']>;
  readonly blobs?: NonNullable<LogEngine['blobs']>;
  readonly #runtime: Pick<Runtime, 'uuid'>;
  readonly #stored: LogEngine;
  readonly #encryption: StreamEncryption;
  /** A slow read of the keys must not overwrite the result of a later read or rotation. */
  readonly #keyChanges = new SerialQueue();
  /** Slices and their references, which come from a batch that is sealed already. */
  readonly #sliced = new WeakSet<Batch>();
  #keys: DataKeys | undefined;
  /** Of the entry with `#keys`: 0 in a plain stream, and undefined until a read has succeeded. */
  #keysLsn: Lsn | undefined;

  constructor(runtime: Pick<Runtime, 'uuid'>, stored: LogEngine, encryption: StreamEncryption) {
    this.#runtime = runtime;
    this.#stored = stored;
    this.#encryption = encryption;
    const blobs = stored.blobs?.bind(stored);
    if (blobs !== undefined) this.blobs = (claim) => this.sealBlobs(blobs(claim));
    const slice = stored.slice?.bind(stored);
    if (slice === undefined) return;
    this.slice = (batch, firstSeq) => {
      const sliced = slice(this.#seal(batch), firstSeq);
      for (const part of [...sliced.slices, sliced.reference]) this.#sliced.add(part);
      return sliced;
    };
  }

  /** @throws EncryptionKeyError */
  async peek(): Promise<StreamHead> {
    this.#encryption.led?.delete(this);
    const head = await this.#stored.peek();
    if (this.#keysLsn === undefined) await this.#loadKeys();
    return head;
  }

  async swap(expected: StreamHead, next: StreamHead, { batches, extents }: Group): Promise<boolean> {
    if (next.term !== expected.term) {
      // The claim succeeds only if nothing has changed since `expected`, so these are the current keys.
      await this.#loadKeys();
      return this.#stored.swap(expected, next, { batches, extents });
    }
    const { led } = this.#encryption;
    const group = { batches: batches.map((batch) => this.#seal(batch)), extents };
    // A swap that keeps the head must change nothing, or a claim could pass it unnoticed.
    const rotated = next.seq === expected.seq ? undefined : this.#rotatedKeys();
    const isLeader = await (rotated === undefined
      ? this.#stored.swap(expected, next, group)
      : this.#keyChanges.take(() => this.#swapWithKeys(expected, next, group, rotated)));
    if (isLeader && next.owner !== '') led?.set(this, this.#keys?.wrappedBy);
    else led?.delete(this);
    return isLeader;
  }

  async snapshot(): Promise<StreamSnapshot> {
    const { head, extents } = await this.#stored.snapshot();
    const lsn = extents.find(({ partition }) => partition === KEYS_PARTITION)?.lastLsn ?? 0;
    if (lsn !== this.#keysLsn) await this.#loadKeys();
    if (lsn > (this.#keysLsn ?? 0)) throw new LogEngineError("the log's data keys cannot be read");
    return { head, extents: extents.filter(({ partition }) => partition !== KEYS_PARTITION) };
  }

  async read(partition: PartitionNumber, fromLsn: Lsn, bytesMax: number): Promise<Batch[]> {
    const batches = await this.#stored.read(partition, fromLsn, bytesMax);
    const open = () => {
      const keyring = this.#keys?.keyring ?? new Keyring(this.#runtime, []);
      return batches.map((batch) => openBatch(batch, keyring));
    };
    try {
      return open();
    } catch (error) {
      if (!(error instanceof MissingKeyError)) throw error;
      // A standby has read past a rotation.
      await this.#loadKeys();
      return open();
    }
  }

  purge(): Promise<void> {
    return this.#stored.purge();
  }

  /** Encrypts the stream's blobs. */
  sealBlobs(stored: BlobStore): BlobStore {
    return streamBlobs(stored, () => this.#keys?.keyring);
  }

  close(): void {
    this.#encryption.led?.delete(this);
    this.#stored.close();
  }

  #seal(batch: Batch): Batch {
    return this.#keys === undefined || this.#sliced.has(batch) ? batch : sealBatch(batch, this.#keys.keyring);
  }

  #rotatedKeys(): DataKeys | undefined {
    const fileKeys = this.#encryption.fileKeys();
    // Every commit comes here, so the usual cases compare no nodes: no key at all, or the newest in use.
    if (fileKeys.ids[0] === this.#keys?.wrappedBy) return undefined;
    const id = this.#encryption.agreedKey();
    if (id === undefined || !isRotationDue(fileKeys, id, this.#keys)) return undefined;
    return rotateDataKeys(this.#runtime, fileKeys, id, this.#keys);
  }

  async #swapWithKeys(
    expected: StreamHead,
    next: StreamHead,
    group: Group,
    keys: DataKeys,
  ): Promise<boolean> {
    if (this.#keysLsn === undefined) throw new LogEngineError("the log's data keys cannot be read");
    const lsn = this.#keysLsn + 1;
    const batches = [...group.batches, encodeBatch(KEYS_PARTITION, lsn, [keys.wrapped])];
    const extents = [...group.extents, { partition: KEYS_PARTITION, head: lsn, isDropped: false }];
    const isLeader = await this.#stored.swap(expected, next, { batches, extents }).catch((cause: unknown) => {
      // No LogEngineError, so that the term ends: only the next claim can tell which keys the log has.
      throw new DatabaseError('RequestTimeout', 'A change of the data keys has an unknown outcome.', {
        cause,
      });
    });
    if (!isLeader) return false;
    [this.#keys, this.#keysLsn] = [keys, lsn];
    // Deletes the entry that the former key opens. After a failure, the log's next purge does that.
    if (lsn > 1) this.purge().catch(() => undefined);
    return true;
  }

  #loadKeys(): Promise<void> {
    return this.#keyChanges.take(async () => {
      const batch = (await this.#stored.read(KEYS_PARTITION, 1, KEYS_READ_BYTES)).at(-1);
      this.#keysLsn = undefined;
      this.#keys = batch && this.#unwrap(batch);
      this.#keysLsn = batch?.lastLsn ?? 0;
    });
  }

  #unwrap(batch: Batch): DataKeys {
    verifyBatch(batch);
    const wrapped = Buffer.concat(entriesOf([batch], batch.lastLsn, batch.lastLsn, KEYS_READ_BYTES));
    try {
      return unwrapDataKeys(this.#runtime, this.#encryption.fileKeys(), wrapped, 'the log');
    } catch (error) {
      if (error instanceof EncryptionKeyError) this.#encryption.onRefusal?.(error);
      throw error;
    }
  }
}
