import type { ClassicLevel } from 'classic-level';

/** More are hardly ever gathered at a time: the flusher's, a merger's, a small one. */
const KEPT_MAX = 3;
/** A batch keeps the memory that it has needed; one that needed more than this is left to the collector. */
const KEPT_BYTES_MAX = 4 << 20;

/** What abstract-level documents as the duties of a chained batch's implementor; its types leave them out. */
interface EngineBatch {
  _put(key: Uint8Array, value: Uint8Array): void;
  _del(key: Uint8Array): void;
  _clear(): void;
  _write(options: { readonly sync: boolean }): Promise<void>;
  close(): Promise<void>;
}

/**
 * Batches of the engine, used again and again. Through its public face each is written once, and its memory,
 * megabytes that V8 knows nothing of, is freed by the next major collection only. Until then every batch
 * takes fresh pages from the system, for which a virtual machine may wait many milliseconds.
 */
export class LevelBatches {
  readonly #level: ClassicLevel<Uint8Array, Uint8Array>;
  readonly #kept: LevelBatch[] = [];

  constructor(level: ClassicLevel<Uint8Array, Uint8Array>) {
    this.#level = level;
  }

  /** An empty one, to be given back. */
  take(): LevelBatch {
    return this.#kept.pop() ?? new LevelBatch(this.#level.batch() as unknown as EngineBatch);
  }

  /** Of one that is not being written, and that the caller uses no more. */
  async giveBack(batch: LevelBatch): Promise<void> {
    if (batch.bytes > KEPT_BYTES_MAX || this.#kept.length === KEPT_MAX) return batch.close();
    batch.clear();
    this.#kept.push(batch);
  }
}

/** It copies what it is given at once. */
export class LevelBatch {
  /** Of its keys and values. */
  bytes = 0;
  readonly #batch: EngineBatch;

  constructor(batch: EngineBatch) {
    this.#batch = batch;
  }

  /** `undefined` deletes. */
  set(key: Uint8Array, value: Uint8Array | undefined): void {
    this.bytes += key.length + (value?.length ?? 0);
    if (value === undefined) this.#batch._del(key);
    else this.#batch._put(key, value);
  }

  /** Durable when it resolves. Only while the engine is open. */
  write(): Promise<void> {
    return this.#batch._write({ sync: true });
  }

  clear(): void {
    this.bytes = 0;
    this.#batch._clear();
  }

  close(): Promise<void> {
    return this.#batch.close();
  }
}
