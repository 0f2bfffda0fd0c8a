/**
 * A merge is synchronous, because it belongs to the step that applies a log entry. For a large item the
 * caller first *rehearses* it: the costly parts run in steps, and the real merge finds their results here.
 * Results are found by their inputs, so a write in between can only cause a miss.
 */
import { asBuffer, finish, LARGE_TEXT_BYTES, type Steps } from '../base/index.ts';

/** All inputs of a result. */
type Inputs = readonly Uint8Array[];

interface Rehearsed {
  readonly inputs: Inputs;
  readonly result: unknown;
}

/** Aborts a rehearsed merge at a result that is not known yet. */
class Missing extends Error {
  readonly inputs: Inputs;
  readonly steps: Steps<unknown>;

  constructor(inputs: Inputs, steps: Steps<unknown>) {
    super('a merge is computed in steps');
    this.inputs = inputs;
    this.steps = steps;
  }
}

const open = new Set<Rehearsed[]>();
/** The results of the rehearsal whose merge is running. */
let rehearsing: Rehearsed[] | undefined;

export function isLargeBody(body: Uint8Array | undefined): boolean {
  return body !== undefined && body.length >= LARGE_TEXT_BYTES;
}

export class Rehearsal {
  readonly #results: Rehearsed[] = [];

  /** Spares the merge a result that the caller already has. */
  provide(inputs: Inputs, result: unknown): void {
    this.#results.push({ inputs, result });
  }

  /** Repeats `merge`, which must have no side effects, until all its costly results are known. */
  *run(merge: () => unknown): Steps<void> {
    open.add(this.#results);
    for (let missing = this.#attempt(merge); missing !== undefined; missing = this.#attempt(merge))
      this.#results.push({ inputs: missing.inputs, result: yield* missing.steps });
  }

  #attempt(merge: () => unknown): Missing | undefined {
    rehearsing = this.#results;
    try {
      merge();
      return undefined;
    } catch (error) {
      if (error instanceof Missing) return error;
      throw error;
    } finally {
      rehearsing = undefined;
    }
  }

  release(): void {
    open.delete(this.#results);
  }
}

/** The result of `steps`, which must depend only on `inputs`. */
export function rehearsed<T>(inputs: Inputs, steps: Steps<T>): T {
  const known = (rehearsing ?? [...open].flat()).find(
    (one) =>
      one.inputs.length === inputs.length &&
      one.inputs.every(
        (bytes, at) => bytes === inputs[at] || asBuffer(bytes).equals(inputs[at] as Uint8Array),
      ),
  );
  if (known !== undefined) return known.result as T;
  if (rehearsing !== undefined) throw new Missing(inputs, steps);
  return finish(steps);
}
