import type { Value } from '../language/values.ts';
import type { Traverser } from './traverser.ts';

/** Reduces traversers to one value. `key` is what the step's first `by()` gives for the traverser. */
export interface Accumulator {
  add(key: Value, traverser: Traverser): void;
  result(): Value | undefined | Promise<Value | undefined>;
}

/** The named collections of `aggregate()`, `group('x')` and the like. */
export class SideEffects {
  /** The values of `withSideEffect()`, and later the last result of each accumulator. */
  readonly values = new Map<string, Value | undefined>();
  readonly #accumulators = new Map<string, Accumulator>();
  readonly #stale = new Set<string>();

  /** Returns the function that adds to a side effect. Steps with the same name share one accumulator. */
  declare(name: string, create: (initial: Value | undefined) => Accumulator): Accumulator['add'] {
    const accumulator = this.#accumulators.get(name) ?? create(this.values.get(name));
    this.#accumulators.set(name, accumulator);
    this.#stale.add(name);
    return (key, traverser) => {
      accumulator.add(key, traverser);
      this.#stale.add(name);
    };
  }

  /** The side effect's current value. Later additions do not change the returned value. */
  async read(name: string): Promise<Value | undefined> {
    if (this.#stale.delete(name)) this.values.set(name, await this.#accumulators.get(name)?.result());
    return this.values.get(name);
  }
}
