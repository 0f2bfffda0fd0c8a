/**
 * Creates and deletes the objects of one shard's log (its *stream*).
 *
 * An upload has two steps: the object is stored under a new key, and then a row that points to it is
 * *committed* in PostgreSQL. A crash between the two leaves an object without a row, and so does a trim.
 * `collect` deletes those, and must never delete one whose commit may still happen. A *staged* object gets no
 * row: it exists for a few minutes, so that a backup can copy it.
 */
import type { ObjectRows } from './object-rows.ts';
import type { ObjectStorage } from './object-storage.ts';
import { MissingObjectError, ObjectStoreError } from './object-store.ts';

export interface UploadsOptions {
  readonly storage: ObjectStorage;
  readonly rows: ObjectRows;
  /** The prefix of the keys of the stream's objects. */
  readonly prefix: string;
  /** Resolves if this node still leads, and everything read from the database so far is on a majority. */
  readonly confirm: () => Promise<void>;
}

const UUID = /^[\da-f-]{36}$/;
/** A backup must copy its staged objects within this time. */
const STAGED_MS = 5 * 60_000;

/** The objects of one stream during one term: it creates them, and deletes those that no row points to. */
export class Uploads {
  readonly #options: UploadsOptions;
  /** The start time of each upload whose commit is not acknowledged, and so may still happen. */
  readonly #uncommitted = new Map<string, number>();
  readonly #staged = new Map<string, number>();
  #isRightStore = false;

  constructor(options: UploadsOptions) {
    this.#options = options;
  }

  /** Uploads a new object, and then has `commit` point to it. @throws ObjectOutageError, LogEngineError */
  async create(bytes: Uint8Array, commit: (key: string) => Promise<void>): Promise<void> {
    const { storage } = this.#options;
    const { runtime, limits } = storage;
    const startMs = runtime.monotonicMs();
    const key = await this.#upload(bytes, this.#uncommitted);
    if (runtime.monotonicMs() - startMs > limits.commitWithinMs)
      throw new ObjectStoreError(`the upload of ${key} is too old to be committed`);
    await commit(key);
    this.#uncommitted.delete(key);
  }

  /** Uploads an object that lasts a few minutes, and gives its key. @throws ObjectOutageError */
  stage(bytes: Uint8Array): Promise<string> {
    return this.#upload(bytes, this.#staged);
  }

  async #upload(bytes: Uint8Array, begun: Map<string, number>): Promise<string> {
    const { storage, prefix } = this.#options;
    const key = prefix + storage.runtime.uuid();
    await storage.use('write', async () => {
      if (!this.#isRightStore) await this.#demandRightStore();
      begun.set(key, storage.runtime.monotonicMs());
      await storage.store.put(key, bytes);
    });
    return key;
  }

  /** A node with another `--objects` than the last leader must not spread a stream over two stores. */
  async #demandRightStore(): Promise<void> {
    const { storage, rows, prefix } = this.#options;
    const { store } = storage;
    const isNew = (await rows.keys()).length === 0;
    if (!isNew && (await store.list(prefix)[Symbol.asyncIterator]().next()).done)
      throw new MissingObjectError(`${store.url} has none of the log's objects; check --objects`);
    this.#isRightStore = true;
  }

  /** Deletes the staged objects whose time is up. Those of a leader that ended are left to `collect`. */
  async expireStaged(): Promise<void> {
    const { storage } = this.#options;
    for (const [key, atMs] of this.#staged) {
      if (storage.runtime.monotonicMs() - atMs < STAGED_MS) return;
      await storage.use('write', () => storage.store.remove(key));
      this.#staged.delete(key);
    }
  }

  /**
   * Deletes old objects that no row points to. No clock decides whether that is safe: earlier leaders are
   * fenced, a later one makes `confirm` fail, and this one knows its own uploads.
   */
  async collect(ageMsMin: number): Promise<void> {
    const { storage, rows, prefix, confirm } = this.#options;
    const { runtime, store, limits } = storage;
    for (const [key, atMs] of this.#uncommitted)
      if (runtime.monotonicMs() - atMs > limits.collectAfterMs) this.#uncommitted.delete(key);
    const garbage = new Set<string>();
    await storage.use('read', async () => {
      for await (const { key, modifiedMs } of store.list(prefix)) {
        // Check this before reading the rows: an upload acknowledged in between would be in neither place.
        const isPending = this.#uncommitted.has(key) || this.#staged.has(key);
        const isOld = runtime.nowMs() - modifiedMs > ageMsMin;
        if (isOld && !isPending && UUID.test(key.slice(prefix.length))) garbage.add(key);
      }
    });
    if (garbage.size > 0) for (const key of await rows.keys()) garbage.delete(key);
    if (garbage.size === 0) return;
    await confirm();
    // A failover before the confirmation may have brought deleted rows back.
    for (const key of await rows.keys()) garbage.delete(key);
    for (const key of garbage) await storage.use('write', () => store.remove(key));
  }
}
