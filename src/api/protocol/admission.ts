import type { ContainerPath } from '../../engine/index.ts';
import type { DatabaseError } from '../../errors/index.ts';
import { type Runtime, retry, sleep } from '../../runtime/index.ts';
import { isRateLimit, retryDelayMs } from './overload-policy.ts';
import type { ApiContext } from './protocol.ts';

/** A request that waits to begin notices its client's timeout within this time. */
const FIRST_WAIT_MS_MAX = 500;

/** Called after each wait. It throws to end the request. */
type AfterWait = (waitedMs: number) => Promise<void> | undefined;

/** Once a budget has admitted one of a request's operations, the others wait for their budgets. */
export class Admission {
  readonly #runtime: Runtime;
  readonly #afterWait: AfterWait | undefined;
  /** The operations that a budget may have admitted, while none is known to be. */
  readonly #undecided = new Set<Promise<unknown>>();
  /** Until then, a request that has not begun waits too. */
  readonly #refusesFromMs: number;
  #hasBegun = false;
  #refusal: DatabaseError | undefined;

  constructor(runtime: Runtime, afterWait?: AfterWait, patienceMs = 0) {
    this.#runtime = runtime;
    this.#refusesFromMs = runtime.monotonicMs() + patienceMs;
    this.#afterWait = afterWait;
  }

  /** Undefined if the account has no rate limit. */
  static of(
    { runtime, isRateLimited }: Pick<ApiContext, 'runtime' | 'isRateLimited'>,
    afterWait?: AfterWait,
    patienceMs = 0,
  ) {
    return isRateLimited?.() === true ? new Admission(runtime, afterWait, patienceMs) : undefined;
  }

  /** Runs one operation. Rejects with the rate limit's error only if the request has run none. */
  run<T>(operation: () => Promise<T>): Promise<T> {
    const attempt = (): Promise<T> => {
      if (this.#refusal !== undefined) throw this.#refusal;
      const running = operation();
      if (!this.#hasBegun) this.#watch(running);
      return running;
    };
    return retry(attempt, (error) =>
      isRateLimit(error) && error !== this.#refusal ? this.#outwait(error) : undefined,
    );
  }

  #watch(running: Promise<unknown>): void {
    const decide = (isAdmitted: boolean): void => {
      this.#hasBegun ||= isAdmitted;
      this.#undecided.delete(decided);
    };
    const decided = running.then(
      () => decide(true),
      (error: unknown) => decide(!isRateLimit(error)),
    );
    this.#undecided.add(decided);
  }

  async #outwait(error: DatabaseError): Promise<void> {
    while (!this.#hasBegun && this.#undecided.size > 0) await Promise.all([...this.#undecided]);
    if (!this.#hasBegun && this.#runtime.monotonicMs() >= this.#refusesFromMs) {
      this.#refusal ??= error;
      return;
    }
    const dueMs = retryDelayMs(error);
    const waitMs = this.#hasBegun ? dueMs : Math.min(dueMs, FIRST_WAIT_MS_MAX);
    await sleep(this.#runtime, waitMs);
    await this.#afterWait?.(waitMs);
  }
}

/** Charges a container's budgets for what an API has computed from its items. */
export function payComputation(
  { engine }: Pick<ApiContext, 'engine'>,
  path: ContainerPath,
  units: number,
): void {
  if (units <= 0) return;
  // The container may be gone, or its shard down. The request has its answer all the same.
  engine.pay({ path }, units).catch(() => undefined);
}
