import { type Doc, heapSize, noteHeapSize } from '../bson/index.ts';
import type { Batches } from './stage.ts';

/** The results of stages that give the same for every document of a `$lookup`, while they fit in memory. */
export class CachedResults {
  readonly #run: () => Batches;
  readonly #bytesMax: number;
  #all: Doc[] | undefined;
  #isTooLarge = false;
  #hasRun = false;

  constructor(run: () => Batches, bytesMax: number) {
    this.#run = run;
    this.#bytesMax = bytesMax;
  }

  /** Undefined once the results have proved too large. */
  async read(): Promise<Doc[] | Batches | undefined> {
    // The first reader may need only a few results, and may be the only one.
    if (!this.#hasRun) return this.#recording();
    if (this.#all === undefined && !this.#isTooLarge)
      for await (const _ of this.#recording()) if (this.#isTooLarge) break;
    return this.#all;
  }

  async *#recording(): Batches {
    this.#hasRun = true;
    const documents: Doc[] = [];
    let bytes = 0;
    for await (const batch of this.#run()) {
      bytes += heapSize(batch);
      this.#isTooLarge = bytes > this.#bytesMax;
      if (this.#isTooLarge) documents.length = 0;
      else for (const document of batch) documents.push(document);
      yield batch;
    }
    if (!this.#isTooLarge) this.#all = noteHeapSize(documents, bytes);
  }
}
