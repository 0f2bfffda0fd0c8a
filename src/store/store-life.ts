import { assert } from '../base/index.ts';
import { StoreDamagedError, StoreFailedError } from './store.ts';

/** Tracks whether a store is usable, and counts the users that its closing must wait for. */
export class StoreLife {
  #failure: { readonly cause: unknown } | undefined;
  #isClosing = false;
  #users = 0;
  #onUnused: (() => void)[] = [];
  #onDamage: (damage: StoreDamagedError) => void = () => undefined;
  /** Resolves when the store fails because of damage. */
  readonly damaged = new Promise<StoreDamagedError>((resolve) => {
    this.#onDamage = resolve;
  });

  get hasFailed(): boolean {
    return this.#failure !== undefined;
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
    if (cause instanceof StoreDamagedError) this.#onDamage(cause);
    return this.#failedError();
  }

  /** Keeps the engine open until the matching `leave`. */
  enter(): void {
    this.#users += 1;
  }

  leave(): void {
    this.#users -= 1;
    assert(this.#users >= 0, 'each leave() follows an enter()');
    if (this.#users === 0) for (const resolve of this.#onUnused.splice(0)) resolve();
  }

  /** Rejects new users, and resolves once all current ones have left. */
  async end(): Promise<void> {
    this.#isClosing = true;
    if (this.#users > 0) await new Promise<void>((resolve) => this.#onUnused.push(resolve));
  }

  #failedError(): StoreFailedError {
    const cause = this.#failure?.cause;
    const reason = cause instanceof Error ? cause.message : String(cause);
    const Failure = cause instanceof StoreDamagedError ? StoreDamagedError : StoreFailedError;
    return new Failure(`the store failed: ${reason}`, { cause });
  }
}
