import { expect, test } from 'vitest';
import { runs } from './properties.ts';

/** What an index is read through. */
type CountingSource = { readonly indexReads: number };

/**
 * Counts the random comparisons with a scan in which an index was read: where none is, both sides scan, which
 * proves nothing. One for each file of tests.
 */
export class IndexedPairs {
  #count = 0;
  readonly #readsSeen = new WeakMap<CountingSource, number>();

  /** Before a comparison, where the source is also read for something else. */
  begins(source: CountingSource): void {
    this.#readsSeen.set(source, source.indexReads);
  }

  /** After each comparison: of the source that has an index. */
  compared(source: CountingSource): void {
    if (source.indexReads > (this.#readsSeen.get(source) ?? 0)) this.#count++;
    this.begins(source);
  }

  /** At the end of the file. `full`: the least count with the full number of seeds. */
  testCount(full: number): void {
    test(`at least ${runs(full)} comparisons with a scan read an index`, () => {
      expect(this.#count).toBeGreaterThanOrEqual(runs(full));
    });
  }
}
