import { asBuffer } from '../../base/index.ts';
import { type Indexer, NO_TERMS, type PackedTerms, packTerms, STEPPED_BYTES_MIN } from '../../index/index.ts';
import type { StoredPut } from '../../merge/index.ts';

/**
 * The index terms of a version that the store lacks. They are computed only if a query needs them. All
 * queries share that work, so what one leaves unfinished is not lost.
 */
export class LazyTerms {
  readonly indexer: Indexer;
  /** Undefined until `advance` has done all the work. */
  packed: PackedTerms | undefined;
  #steps: ReturnType<Indexer['termSteps']> | undefined;

  constructor({ isUnindexed }: StoredPut, indexer: Indexer) {
    this.indexer = indexer;
    if (isUnindexed === true) this.packed = NO_TERMS;
  }

  /** Does one step of the work on the version's body. */
  advance(body: Uint8Array): void {
    if (body.length < STEPPED_BYTES_MIN) {
      this.packed = packTerms(this.indexer.termsOf(asBuffer(body)));
      return;
    }
    const steps = this.#steps ?? this.indexer.termSteps(asBuffer(body));
    this.#steps = undefined;
    const step = steps.next();
    if (step.done) this.packed = packTerms(step.value);
    else this.#steps = steps;
  }
}
