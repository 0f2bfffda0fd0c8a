import { assert } from '../base/index.ts';
import { isDiskFull, lacksDescriptors } from '../runtime/index.ts';
import { StoreFailedError } from './store.ts';

/**
 * Whether an error, or its cause, says that the system lacks disk space, descriptors or memory. That says
 * nothing about the store's files.
 */
export function isShortage(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  return (
    isDiskFull(error) || lacksDescriptors(error) || Object(error).code === 'ENOMEM' || isShortage(error.cause)
  );
}

/** Tracks whether a store is usable, and counts the users that its closing must wait for. */
export class StoreLife {
  #failure: { readonly cause: unknown } | undefined;
  /** After a write has found the disk full, the store can only be read until it is reopened. */
  #full: { readonly error: StoreFailedError; readonly bytes: number } | undefined;
  #isClosing = false;
  #users = 0;
  #onUnused: (() => void)[] = [];

  get hasFailed(): boolean {
    return this.#failure !== undefined;
  }

  get isWritable(): boolean {
    return !this.hasFailed && this.#full === undefined;
  }

  get lackingBytes(): number {
    return this.#full?.bytes ?? 0;
  }

  /** @throws StoreFailedError unless `isWritable`. */
  checkWritable(): void {
    this.checkFailure();
    if (this.#full !== undefined) throw this.#full.error;
  }

  /** Like `fail`, for a write of about `bytes`. */
  failWrite(cause: unknown, bytes: number): StoreFailedError {
    if (!isDiskFull(cause)) return this.fail(cause);
    this.#full ??= { error: new StoreFailedError('the store failed: the disk is full', { cause }), bytes };
    return this.#full.error;
  }

  /** @throws StoreFailedError once the store failed or was closed. */
  check(): void {
    this.checkFailure();
    if (this.#isClosing) throw new StoreFailedError('the store is closed');
  }

  /** For users that entered before `end`. @throws StoreFailedError once the store has failed. */
  checkFailure(): void {
    if (this.#failure !== undefined) throw this.#failedError();
  }

  /** Marks the store as failed, and returns the error to throw. The first cause is kept. */
  fail(cause: unknown): StoreFailedError {
    this.#failure ??= { cause };
    return this.#failedError();
  }

  /** Keeps the store open until the matching `leave`. */
  enter(): void {
    this.#users += 1;
  }

  leave(): void {
    this.#users -= 1;
    assert(this.#users >= 0, 'each leave() follows an enter()');
    if (this.#users === 0) for (const resolve of this.#onUnused.splice(0)) resolve();
  }

  /**
   * Rejects new users, and resolves once all current ones have left. Those of a failed store read no more.
   */
  async end(): Promise<void> {
    this.#isClosing = true;
    if (this.#users > 0 && !this.hasFailed)
      await new Promise<void>((resolve) => this.#onUnused.push(resolve));
  }

  #failedError(): StoreFailedError {
    const cause = this.#failure?.cause;
    const reason = cause instanceof Error ? cause.message : String(cause);
    return new StoreFailedError(`the store failed: ${reason}`, { cause });
  }
}
