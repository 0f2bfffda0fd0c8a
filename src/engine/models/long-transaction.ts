/**
 * Lets the callback of a large transaction read and write in steps, between which other requests run
 * (decision 211).
 *
 * `withYields` aborts the callback. The engine runs the steps without locks. In the step that commits, it
 * then checks that nothing they read has changed, stamps their writes anew, and calls the callback again,
 * which now gets their result. So all checks around `withYields` still run in the atomic step. If another
 * write has intervened, the transaction begins again and does not yield, so that it does not starve.
 */
import type { Directory } from '../../account/index.ts';
import { finish, type Steps } from '../../base/index.ts';
import { type PartitionWriter, type Pins, unfinishedIn } from '../../partition/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { Containers } from '../catalog/containers.ts';
import type { ItemLocation } from '../items/item-decision.ts';
import type { YieldingWrites } from '../items/patch-condition.ts';
import type { ItemTransaction, PartitionScope } from '../model-operations.ts';
import type { AttemptFences } from './attempt-fences.ts';

/** A transaction of this many writes takes some milliseconds. */
export const LONG_WRITES_MIN = 256;
/** The work of looking up and writing a typical item. */
export const WRITE_WORK = 8_192;

/**
 * Runs the steps of a transaction's callback, which must call this at most once, before its first write, and
 * must not catch what it throws. Of each item, only the result of the last write has the final etag and time.
 */
export function withYields<T>(
  transaction: Pick<ItemTransaction, 'postpone'> | undefined,
  steps: Steps<T>,
): T {
  return transaction?.postpone ? transaction.postpone(steps) : finish(steps);
}

const POSTPONED = Symbol('the callback runs again after its steps');

interface Options {
  readonly runtime: Runtime;
  readonly directory: Directory;
  readonly containers: Containers;
  readonly attempts: Pick<AttemptFences, 'noteRunning'>;
  readonly items: { readonly yieldingWrites: YieldingWrites };
}

/** The transaction of one logical partition. */
interface Part {
  usePins(pins: Pins): void;
  lookAhead(): Steps<void>;
  updateResults(): Steps<void>;
}

/** One attempt at a transaction. Call `release` after it. */
export class LongTransaction {
  #steps: Steps<unknown> | undefined;
  #outcome: { readonly result: unknown } | { readonly error: unknown } | undefined;
  #afterBody: Steps<void> | undefined;
  #pins: Map<PartitionWriter, Pins> | undefined;
  #updateResults: (() => Promise<void>) | undefined;
  #endRunning: (() => void) | undefined;

  /** Whether the callback was aborted, and waits for `run`. */
  get isPostponed(): boolean {
    return this.#steps !== undefined && this.#outcome === undefined;
  }

  postpone<T>(steps: Steps<T>): T {
    this.#steps ??= steps;
    if (this.#outcome === undefined) throw POSTPONED;
    if ('error' in this.#outcome) throw this.#outcome.error;
    return this.#outcome.result as T;
  }

  /**
   * Adds steps that follow the callback's, and end with an action for the atomic step. Returns that action,
   * which first runs the steps if the callback has not yielded.
   */
  afterBody<T>(steps: Steps<() => T>): () => T {
    let action: (() => T) | undefined;
    this.#afterBody = (function* () {
      action = yield* steps;
    })();
    return () => (action ?? finish(steps))();
  }

  /**
   * Runs the steps. `places` has one member for each part. The result tells whether the rules under which
   * they ran still hold.
   */
  async run(
    { runtime, directory, containers, items, attempts }: Options,
    { requestedAtMs, retry }: Pick<PartitionScope, 'requestedAtMs' | 'retry'>,
    places: readonly ItemLocation[],
    parts: readonly Part[],
  ): Promise<() => boolean> {
    const physical: ItemLocation[] = [];
    this.#pins = new Map();
    for (const [at, place] of places.entries()) {
      if (!this.#pins.has(place.partition)) {
        physical.push(place);
        this.#pins.set(place.partition, place.partition.items.pin());
      }
      parts[at]?.usePins(this.#pins.get(place.partition) as Pins);
    }
    const sinceMs = requestedAtMs ?? runtime.monotonicMs();
    this.#updateResults = () => items.yieldingWrites.finish(eachPart(parts, 'updateResults'), sinceMs);
    const { state } = directory;
    const keys = physical.map(({ partition }) => partition.items.unique?.modelKeys);
    if (retry !== undefined) this.#endRunning = attempts.noteRunning(retry);
    await items.yieldingWrites.finish(this.#allSteps(parts), sinceMs, () => {
      for (const { handle, record, partition } of physical) containers.requireOpen(handle, record, partition);
      return unfinishedIn(physical.map(({ partition }) => partition));
    });
    return () =>
      directory.state.fencing.generation === state.fencing.generation &&
      directory.state.fencing.isDue === state.fencing.isDue &&
      physical.every(
        ({ handle, partition }, at) =>
          containers.present(handle) === handle && partition.items.unique?.modelKeys === keys[at],
      );
  }

  /** For a callback that runs outside its shard, on copies of items, where no other write can intervene. */
  *runOnCopies(callback: () => void): Steps<void> {
    try {
      callback();
    } catch (error) {
      if (!this.isPostponed) throw error;
      yield* this.#allSteps([]);
      callback();
    }
  }

  *#allSteps(parts: readonly Part[]): Steps<void> {
    yield;
    try {
      this.#outcome = { result: yield* this.#steps as Steps<unknown> };
      yield* eachPart(parts, 'lookAhead');
      if (this.#afterBody !== undefined) yield* this.#afterBody;
    } catch (error) {
      this.#outcome = { error };
    }
  }

  /** `committing`, followed by the steps that update the results of the writes, if it has yielded. */
  withResults(committing: Promise<unknown> | undefined): Promise<unknown> | undefined {
    return this.#updateResults ? committing?.then(this.#updateResults) : committing;
  }

  release(): void {
    this.#endRunning?.();
    if (this.#pins !== undefined) for (const pins of this.#pins.values()) pins.release();
  }
}

function* eachPart(parts: readonly Part[], work: 'lookAhead' | 'updateResults'): Steps<void> {
  for (const part of parts) {
    yield* part[work]();
    yield;
  }
}
