import { finishInTurns, type JsonObject, type Steps } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { CooperativeScheduler, type Runtime } from '../../runtime/index.ts';
import { beginEnvironment, matchesCondition } from '../../sql/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import { tooLate } from '../requests/deadlines.ts';

/**
 * Ends the step that decides a write, because a condition in it takes long. Nothing was written. When
 * `settle` has resolved, the step can be taken again.
 */
export class ConditionPostponed extends Error {
  readonly settle: (turn: () => Promise<void>) => Promise<void>;

  constructor(settle: ConditionPostponed['settle']) {
    super('the condition of a patch is evaluated in turns');
    this.settle = settle;
  }
}

/**
 * The condition of one patch. It has to hold of the very version that is patched, so it is evaluated in the
 * step that decides the write. One that takes long is put off: others have their turn while it is evaluated,
 * and the step that is taken again finds the outcome, unless the item has changed meanwhile.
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
   * @throws DatabaseError `PreconditionFailed` when the version does not satisfy it, `BadRequest` when it is
   * none; ConditionPostponed
   */
  require(item: JsonObject, etag: string): void {
    if (this.#known?.etag !== etag) {
      const environment = beginEnvironment(this.#runtime, this.#handle);
      const holds = matchesCondition(this.#text, item, environment, this.#handle.computed);
      if (typeof holds !== 'boolean') throw this.#postponed(etag, holds);
      this.#known = { etag, holds };
    }
    if (this.#known.holds) return;
    throw new DatabaseError('PreconditionFailed', 'One of the specified pre-condition is not met.');
  }

  #postponed(etag: string, steps: Steps<boolean>): ConditionPostponed {
    return new ConditionPostponed(async (turn) => {
      this.#known = { etag, holds: await finishInTurns(steps, turn) };
    });
  }
}

/** Takes steps that decide writes. */
export class YieldingWrites {
  readonly #runtime: Runtime;
  readonly #timeoutMs: number;
  readonly #turns: CooperativeScheduler;

  /** `timeoutMs`: when nobody waits for an answer any more. */
  constructor(runtime: Runtime, timeoutMs: number) {
    this.#runtime = runtime;
    this.#timeoutMs = timeoutMs;
    this.#turns = new CooperativeScheduler(runtime);
  }

  /**
   * For a write that was asked for then: what it asks resolves when others have had their turn.
   * @throws DatabaseError `RequestTimeout` from then on when nobody waits for its answer.
   */
  begin(requestedAtMs = this.#runtime.monotonicMs()): () => Promise<void> {
    const endMs = requestedAtMs + this.#timeoutMs;
    const turn = this.#turns.begin();
    return async () => {
      await turn();
      if (this.#runtime.monotonicMs() > endMs) throw tooLate(this.#timeoutMs);
    };
  }

  /**
   * Takes a step, and takes it again after each condition that was put off in it.
   * @throws DatabaseError `RequestTimeout` when that takes too long, as what `step` throws
   */
  async decide<T>(step: () => Promise<T>): Promise<T> {
    const endMs = this.#runtime.monotonicMs() + this.#timeoutMs;
    for (;;) {
      try {
        return await step();
      } catch (error) {
        if (!(error instanceof ConditionPostponed)) throw error;
        const turn = this.#turns.begin();
        await error.settle(() =>
          this.#runtime.monotonicMs() > endMs ? Promise.reject(tooLate(this.#timeoutMs)) : turn(),
        );
      }
    }
  }
}
