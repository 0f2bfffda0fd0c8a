/**
 * Evaluates the condition of a patch: a SQL filter that the item must satisfy, such as
 * `FROM c WHERE c.n > 0`.
 *
 * A write is decided in one synchronous step, so that no other write intervenes. But a slow condition must
 * not block the event loop. It therefore aborts the step with `ConditionPostponed`. `YieldingWrites.decide`
 * catches that, finishes the evaluation with yields, and repeats the step.
 */
import { finishInTurns, type JsonObject, KeyedQueue, type Steps, WorkBudget } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { CooperativeScheduler, type Runtime } from '../../runtime/index.ts';
import { beginEnvironment, matchesCondition } from '../../sql/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import { tooLate } from '../requests/deadlines.ts';

/** The substatus by which a client tells a false condition from a stale ETag. */
const CONDITION_NOT_MET = 1110;
const HURRIED_SLICE_MS = 50;

/**
 * Aborts the synchronous step that decides a write, because a patch's condition is slow to evaluate. Nothing
 * was written. Await `settle`, which evaluates the condition, and then repeat the step.
 */
export class ConditionPostponed extends Error {
  readonly settle: (turn: () => Promise<void>) => Promise<void>;

  constructor(settle: ConditionPostponed['settle']) {
    super('the condition of a patch is evaluated in turns');
    this.settle = settle;
  }
}

/**
 * The condition of one patch. It must hold for the exact version that is patched, so it is evaluated in the
 * step that decides the write. A slow condition is deferred and evaluated with yields to the event loop. The
 * repeated step then uses the cached outcome, unless the item has changed meanwhile.
 */
export class PatchCondition {
  readonly #text: string;
  readonly #handle: ContainerHandle;
  readonly #runtime: Runtime;
  #known: { readonly etag: string; readonly holds: boolean } | undefined;

  constructor(text: string, handle: ContainerHandle, runtime: Runtime) {
    this.#text = text;
    this.#handle = handle;
    this.#runtime = runtime;
  }

  /**
   * @throws DatabaseError `PreconditionFailed` if the version does not satisfy the condition, `BadRequest` if
   * the condition is invalid; ConditionPostponed if it is slow.
   */
  require(item: JsonObject, etag: string): void {
    if (this.#known?.etag !== etag) {
      const environment = beginEnvironment(this.#runtime, this.#handle);
      const holds = matchesCondition(this.#text, item, environment, this.#handle.computed);
      if (typeof holds !== 'boolean') throw this.#postponed(etag, holds);
      this.#known = { etag, holds };
    }
    if (this.#known.holds) return;
    throw new DatabaseError('PreconditionFailed', 'One of the specified pre-condition is not met.', {
      substatus: CONDITION_NOT_MET,
    });
  }

  #postponed(etag: string, steps: Steps<boolean>): ConditionPostponed {
    return new ConditionPostponed(async (turn) => {
      this.#known = { etag, holds: await finishInTurns(steps, turn) };
    });
  }
}

/** Lets a slow write yield to the event loop, within the operation's deadline. */
export class YieldingWrites {
  /** By partition and item key. Concurrent patches of a large item would invalidate each other. */
  readonly queue = new KeyedQueue();
  readonly #runtime: Runtime;
  readonly #timeoutMs: number;
  readonly #turns: CooperativeScheduler;

  /** `timeoutMs` is the operation timeout. */
  constructor(runtime: Runtime, timeoutMs: number) {
    this.#runtime = runtime;
    this.#timeoutMs = timeoutMs;
    this.#turns = new CooperativeScheduler(runtime);
  }

  /**
   * Returns a function that yields to other requests, for a write that arrived at `requestedAtMs`.
   * @throws DatabaseError `RequestTimeout` from that function, once the deadline has passed.
   */
  begin(requestedAtMs = this.#runtime.monotonicMs()): (work?: number) => Promise<void> {
    const endMs = requestedAtMs + this.#timeoutMs;
    const budget = new WorkBudget(this.#turns, () => {
      if (this.#runtime.monotonicMs() > endMs) throw tooLate(this.#timeoutMs);
    });
    return (work = 0) => {
      budget.add(work);
      return budget.turn();
    };
  }

  /**
   * Runs the steps of a write, with `check` after each yield, which is called again after any promise that it
   * returns. Once half of the write's time has passed, it yields only rarely, so that a busy process does not
   * make it time out.
   */
  async finish<T>(
    steps: Steps<T>,
    requestedAtMs: number,
    check?: () => Promise<void> | undefined,
  ): Promise<T> {
    const hurryMs = requestedAtMs + this.#timeoutMs / 2;
    const budget = new WorkBudget(this.#turns);
    for (let yieldMs = 0; ;) {
      const step = steps.next();
      if (step.done) return step.value;
      if (this.#runtime.monotonicMs() < yieldMs) continue;
      await budget.turn();
      for (let wait = check?.(); wait !== undefined; wait = check?.()) await wait;
      const nowMs = this.#runtime.monotonicMs();
      if (nowMs >= hurryMs) yieldMs = nowMs + HURRIED_SLICE_MS;
    }
  }

  /**
   * Runs `step`, and repeats it after evaluating each condition that it deferred.
   * @throws DatabaseError `RequestTimeout` at the deadline, and whatever `step` throws.
   */
  async decide<T>(step: (startMs: number) => Promise<T>): Promise<T> {
    const startMs = this.#runtime.monotonicMs();
    for (;;) {
      try {
        return await step(startMs);
      } catch (error) {
        if (!(error instanceof ConditionPostponed)) throw error;
        await error.settle(this.begin(startMs));
      }
    }
  }
}
