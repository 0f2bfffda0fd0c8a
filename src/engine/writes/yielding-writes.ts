/** Lets the writes of one shard yield to the event loop, within the operation's deadline. */
import type { Directory } from '../../account/index.ts';
import { type Steps, WORK_PER_UNIT, WorkBudget } from '../../base/index.ts';
import { CooperativeScheduler, type Runtime } from '../../runtime/index.ts';
import type { Containers } from '../catalog/containers.ts';
import { tooLate } from '../requests/deadlines.ts';
import { Contention } from './contention.ts';

const HURRIED_SLICE_MS = 50;

interface Options {
  readonly runtime: Runtime;
  readonly directory: Directory;
  readonly containers: Containers;
  readonly operationTimeoutMs: number;
}

export class YieldingWrites {
  readonly options: Options;
  /** Repeats the writes that have come to the shard as data. */
  readonly contention: Contention;
  readonly #turns: CooperativeScheduler;

  constructor(options: Options) {
    this.options = options;
    this.contention = new Contention(options.runtime, options.operationTimeoutMs);
    this.#turns = new CooperativeScheduler(options.runtime);
  }

  /**
   * Returns a function that yields to other requests, for a write that arrived at `requestedAtMs`.
   * @throws DatabaseError `RequestTimeout` from that function, once the deadline has passed.
   */
  begin(requestedAtMs = this.options.runtime.monotonicMs()): () => Promise<void> {
    const budget = new WorkBudget(this.#turns, () => this.demandInTime(requestedAtMs));
    return () => budget.turn();
  }

  demandInTime(requestedAtMs: number): void {
    const { runtime, operationTimeoutMs } = this.options;
    if (runtime.monotonicMs() > requestedAtMs + operationTimeoutMs) throw tooLate(operationTimeoutMs);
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
    const { runtime, operationTimeoutMs } = this.options;
    const hurryMs = requestedAtMs + operationTimeoutMs / 2;
    const budget = new WorkBudget(this.#turns);
    // The write has had its first slice in the atomic step.
    budget.add(WORK_PER_UNIT);
    for (let yieldMs = 0; ;) {
      const step = steps.next();
      if (step.done) return step.value;
      if (runtime.monotonicMs() < yieldMs) continue;
      await budget.turn();
      for (let wait = check?.(); wait !== undefined; wait = check?.()) await wait;
      const nowMs = runtime.monotonicMs();
      if (nowMs >= hurryMs) yieldMs = nowMs + HURRIED_SLICE_MS;
    }
  }
}
