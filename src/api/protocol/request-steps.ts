/**
 * Keeps clients from retrying a request that has partly taken effect.
 *
 * Clients retry after certain errors, because those mean that the request had no effect. That holds for one
 * operation of the engine, but not for a request of several (its *request steps*): an earlier one may have
 * written. So after the first write, a throttled step is retried here, and any other such error becomes a
 * 408.
 */
import { isOverload } from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type Runtime, retry, sleep } from '../../runtime/index.ts';
import type { Admission } from './admission.ts';
import { isThrottled, RETRY_DELAY_MS_MIN, RETRY_LIMITS_MS, retryDelayMs } from './overload-policy.ts';

/** The errors after which a client is advised, or known, to send its request again. */
const RETRIED_STATUSES = [410, 429, 449, 500, 503];
const RETRIED_CODES = ['WriteForbidden', 'RegionGone', 'ReadSessionNotAvailable'];

/** A request has failed after a part of it took effect. Its status, 408, means an unknown outcome. */
export class PartialWriteError extends DatabaseError {
  constructor(cause: Error) {
    super(
      'RequestTimeout',
      `Some writes of the request may have taken effect. Then it failed: ${cause.message}`,
      {
        cause,
      },
    );
  }
}

function isRetried(error: unknown): error is DatabaseError {
  return (
    error instanceof DatabaseError &&
    (RETRIED_STATUSES.includes(error.kind.status) || RETRIED_CODES.includes(error.code))
  );
}

/** The engine operations of one request, which may run concurrently. */
export class RequestSteps {
  readonly #runtime: Runtime;
  readonly #admission: Admission | undefined;
  readonly #writing = new Set<Promise<unknown>>();
  #hasEffect = false;
  /** Once the request is refused as a whole, it begins no further write. */
  #refusal: DatabaseError | undefined;
  #progressMs = 0;
  readonly #startedMs: number;

  constructor(runtime: Runtime, admission?: Admission) {
    this.#admission = admission;
    this.#runtime = runtime;
    this.#startedMs = runtime.monotonicMs();
  }

  /** Whether a write has taken effect, or may have. */
  get hasEffect(): boolean {
    return this.#hasEffect;
  }

  /** Call it for a write of the request that has not passed `write`. */
  noteEffect(): void {
    this.#hasEffect = true;
    this.#progressMs = this.#runtime.monotonicMs();
  }

  /** Runs a read that precedes all writes. Once the request has begun, it waits for its budget. */
  admit<T>(step: () => Promise<T>): Promise<T> {
    return this.#admission?.run(step) ?? step();
  }

  /**
   * Runs a write, and waits for the locks on its items. Once the request has had an effect, this waits out
   * throttling, and never rejects with an error that clients retry.
   */
  write<T>(step: () => Promise<T>, isEffect: (result: T) => boolean = () => true): Promise<T> {
    const attempt = async (): Promise<T> => {
      if (this.#refusal !== undefined) throw this.#refusal;
      const writing = this.#track(this.admit(step), isEffect);
      this.#writing.add(writing);
      try {
        return await writing;
      } finally {
        this.#writing.delete(writing);
      }
    };
    return retry(attempt, (error) => {
      if (error === this.#refusal) return undefined;
      const isEarly = this.#runtime.monotonicMs() - this.#startedMs < RETRY_LIMITS_MS.overloadedStep;
      return isEarly && isOverload(error) ? sleep(this.#runtime, RETRY_DELAY_MS_MIN) : this.#outwait(error);
    });
  }

  /** Like `write`, for a read between or after writes. */
  async read<T>(step: () => Promise<T>): Promise<T> {
    const result = await retry(
      () => this.admit(step),
      (error) => this.#outwait(error),
    );
    this.#progressMs = this.#runtime.monotonicMs();
    return result;
  }

  /** The error to give the client when the request fails outside a step, while no step is running. */
  errorFor(error: unknown): unknown {
    return this.#hasEffect && isRetried(error) ? new PartialWriteError(error) : error;
  }

  async #track<T>(writing: Promise<T>, isEffect: (result: T) => boolean): Promise<T> {
    try {
      const result = await writing;
      this.#hasEffect ||= isEffect(result);
      this.#progressMs = this.#runtime.monotonicMs();
      return result;
    } catch (error) {
      if (error instanceof DatabaseError && error.code === 'RequestTimeout') this.#hasEffect = true;
      throw error;
    }
  }

  /** Resolves if the step is to be repeated, and otherwise rejects with the error for the client. */
  async #outwait(error: unknown): Promise<void> {
    if (!isRetried(error)) throw error;
    while (!this.#hasEffect && this.#writing.size > 0) await Promise.allSettled([...this.#writing]);
    if (!this.#hasEffect) {
      this.#refusal ??= error;
      throw error;
    }
    const waitMs = retryDelayMs(error);
    const isLate = this.#runtime.monotonicMs() + waitMs > this.#progressMs + RETRY_LIMITS_MS.partlyWritten;
    if (isLate || !isThrottled(error)) throw new PartialWriteError(error);
    await sleep(this.#runtime, waitMs);
  }
}
