import type { Logger } from '../../base/index.ts';
import type { Cancel, Runtime } from '../../runtime/index.ts';
import { ObjectReader } from './object-reader.ts';
import { ObjectOutageError } from './object-rows.ts';
import { MissingObjectError, type ObjectStore, ObjectStoreError } from './object-store.ts';

const MINUTE_MS = 60_000;

const LIMITS = {
  /** A blob up to this size stays in the database. */
  inlineBytes: 64 << 10,
  /**
   * This much of a larger blob's end stays too. It holds a checkpoint's manifest, so a shard opens in an
   * outage.
   */
  tailBytes: 8 << 10,
  /** Batches are packed at this age, once a partition has `inlineBytes` of them. */
  packAfterMs: 10 * MINUTE_MS,
  packBytes: 4 << 20,
  /** An older upload is never committed. */
  commitWithinMs: 60 * MINUTE_MS,
  /** An unreferenced object is deleted at this age. */
  collectAfterMs: 24 * 60 * MINUTE_MS,
  collectEveryMs: 60 * MINUTE_MS,
};

export type ObjectLimits = typeof LIMITS;

export interface ObjectStorageOptions {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly store: ObjectStore;
  readonly limits?: Partial<ObjectLimits>;
  /** Names the probe's object, since some stores allow only one write a second to a key. */
  readonly node?: string;
}

export interface Outage {
  readonly ageMs: number;
  readonly problem: string;
}

type Access = 'read' | 'write';

/**
 * The memory for the unsynced bytes of all a node's writers, and the minimum for one. An upload copies it
 * once.
 */
const UNSYNCED_BYTES = { total: 64 << 20, min: 1 << 20 };
/** A blob that has not been written to for this long counts as abandoned. */
export const IDLE_MS = 30_000;
const PROBE_MS = { well: MINUTE_MS, failing: 1_000 };
/**
 * A problem that no probe confirms, such as a missing object, is reported for this long after it last
 * occurred.
 */
const SHOWN_MS = 5_000;
/** Problems closer together than this count as one outage. */
const GAP_MS = 45_000;

/**
 * A node's object store, behind a circuit breaker. After a failure, reads or writes fail immediately until a
 * probe succeeds, so that a hanging store blocks neither replication nor trimming.
 */
export class ObjectStorage {
  readonly runtime: Runtime;
  readonly limits: ObjectLimits;
  readonly store: ObjectStore;
  readonly reader: ObjectReader;
  readonly #logger: Logger;
  readonly #probeKey: string;
  /** When each unfinished blob was last written to, oldest first. */
  readonly #writers = new Map<string, number>();
  readonly #failing = new Set<Access>();
  #trouble: { readonly sinceMs: number; readonly lastMs: number; readonly problem: string } | undefined;
  /** The problem that was logged, until its end has been logged too. */
  #logged: string | undefined;
  #cancelProbe: Cancel | undefined;
  #isClosed = false;

  constructor({ runtime, logger, store, limits, node }: ObjectStorageOptions) {
    this.runtime = runtime;
    this.limits = { ...LIMITS, ...limits };
    this.store = store;
    this.reader = new ObjectReader(store);
    this.#logger = logger;
    this.#probeKey = node === undefined ? 'probe' : `probe-${node.replace(/[^\w.-]/g, '_')}`;
    this.#probeAfter(0);
  }

  /** Undefined while the store works. */
  get outage(): Outage | undefined {
    if (this.#trouble === undefined) return undefined;
    const { sinceMs, lastMs, problem } = this.#trouble;
    const nowMs = this.runtime.monotonicMs();
    const isOver = this.#failing.size === 0 && nowMs - lastMs > SHOWN_MS;
    return isOver ? undefined : { ageMs: nowMs - sinceMs, problem };
  }

  /** @throws ObjectOutageError while the store is known to fail. */
  demand(access: Access): void {
    if (this.#failing.has(access)) throw new ObjectOutageError();
  }

  /** Runs `work` on `store` or `reader`. @throws ObjectOutageError */
  async use<T>(access: Access, work: () => Promise<T>): Promise<T> {
    this.demand(access);
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof ObjectStoreError)) throw error;
      if (!(error instanceof MissingObjectError)) this.#failing.add(access);
      this.#note(error);
      throw new ObjectOutageError(undefined, error);
    }
  }

  /** Counts the blob as being written, and gives its share of the memory for unsynced bytes. */
  shareFor(name: string): number {
    const nowMs = this.runtime.monotonicMs();
    this.#writers.delete(name);
    this.#writers.set(name, nowMs);
    for (const [other, atMs] of this.#writers) {
      if (nowMs - atMs < IDLE_MS) break;
      this.#writers.delete(other);
    }
    return Math.max(UNSYNCED_BYTES.min, UNSYNCED_BYTES.total / this.#writers.size);
  }

  endWriter(name: string): void {
    this.#writers.delete(name);
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelProbe?.();
    this.store.close();
  }

  #note({ message: problem }: Error): void {
    if (this.#isClosed) return;
    const lastMs = this.runtime.monotonicMs();
    const known = this.#trouble;
    const sinceMs = known !== undefined && lastMs - known.lastMs < GAP_MS ? known.sinceMs : lastMs;
    this.#trouble = { sinceMs, lastMs, problem };
    if (this.#logged !== undefined) return;
    this.#logged = problem;
    this.#logger.warn(`object storage: ${problem}; checkpoints and old log wait in PostgreSQL`);
    if (this.#cancelProbe !== undefined) this.#probeAfter(PROBE_MS.failing);
  }

  #probeAfter(delayMs: number): void {
    this.#cancelProbe?.();
    this.#cancelProbe = this.runtime.after(delayMs, () => void this.#probe());
  }

  /**
   * Tests reads and writes. It also detects a wrong setting at startup, and an outage while the cluster is
   * idle.
   */
  async #probe(): Promise<void> {
    this.#cancelProbe = undefined;
    const attempt = (access: Access, work: Promise<unknown>) =>
      work.then(
        () => this.#failing.delete(access),
        (error: Error) => {
          this.#failing.add(access);
          this.#note(error);
        },
      );
    const { store } = this;
    await Promise.all([
      attempt('write', store.put(this.#probeKey, Buffer.alloc(1))),
      attempt('read', store.get(this.#probeKey)),
    ]);
    if (this.#isClosed) return;
    if (this.#logged !== undefined && this.outage === undefined) {
      this.#logged = undefined;
      this.#logger.info(`object storage: ${store.url} works again`);
    }
    this.#probeAfter(this.#logged === undefined ? PROBE_MS.well : PROBE_MS.failing);
  }
}
