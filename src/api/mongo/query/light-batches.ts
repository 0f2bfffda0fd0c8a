/**
 * The steps between a cursor and the one page that answers a small query. They are plain iterators, because
 * a chain of async generators took an eighth of the CPU of such a query.
 */
import type { Doc } from '../bson/index.ts';
import type { Batches } from '../pipeline/index.ts';

type Step = Promise<IteratorResult<Doc[]>>;

const END: Step = Promise.resolve({ done: true, value: undefined });

abstract class LightBatches implements AsyncIterableIterator<Doc[]> {
  abstract next(): Step;
  abstract return(): Step;

  [Symbol.asyncIterator](): this {
    return this;
  }
}

export class OneBatch extends LightBatches {
  #batch: Doc[] | undefined;

  constructor(batch: Doc[]) {
    super();
    this.#batch = batch;
  }

  next(): Step {
    const value = this.#batch;
    this.#batch = undefined;
    return value === undefined ? END : Promise.resolve({ done: false, value });
  }

  return(): Step {
    this.#batch = undefined;
    return END;
  }
}

/** The batches that `open` gives. It is called when the first one is read. */
export class LazyBatches extends LightBatches {
  readonly #open: () => Promise<Batches>;
  #first: Step | undefined;
  #input: AsyncIterator<Doc[]> | undefined;

  constructor(open: () => Promise<Batches>) {
    super();
    this.#open = open;
  }

  next(): Step {
    if (this.#input !== undefined) return this.#input.next();
    if (this.#first !== undefined) return this.#afterFirst().then(() => this.#input?.next() ?? END);
    this.#first = this.#open().then((batches) => {
      this.#input = batches[Symbol.asyncIterator]();
      return this.#input.next();
    });
    return this.#first;
  }

  return(): Step {
    if (this.#input !== undefined) return this.#input.return?.() ?? END;
    this.#first ??= END;
    return this.#afterFirst().then(() => this.#input?.return?.() ?? END);
  }

  /** The first reader gets the error. */
  #afterFirst(): Promise<unknown> {
    return (this.#first ?? END).catch(() => undefined);
  }
}

class SlicedBatches extends LightBatches {
  readonly #input: AsyncIterator<Doc[]>;
  /** Both count from the start of the next batch. */
  #from: number;
  #to: number;

  constructor(input: Batches, from: number, to: number) {
    super();
    this.#input = input[Symbol.asyncIterator]();
    this.#from = from;
    this.#to = to;
  }

  next(): Step {
    if (this.#to <= 0) return this.return();
    return this.#input.next().then((step) => {
      if (step.done) return step;
      const value = step.value.slice(Math.max(0, this.#from), this.#to);
      this.#from -= step.value.length;
      this.#to -= step.value.length;
      return { done: false, value };
    });
  }

  return(): Step {
    return this.#input.return?.() ?? END;
  }
}

/** At most `limit` documents, after the first `skip`. It closes the input once it has them. */
export function sliced(input: Batches, skip: number, limit = Infinity): Batches {
  return skip === 0 && limit === Infinity ? input : new SlicedBatches(input, skip, skip + limit);
}
