import type { ByteSink } from './value-encoding.ts';

/** Comparing a term with so many costs less than making a text of it. */
const FEW = 12;

/** Terms that stand in one sink, and stay there. */
export class SeenTerms {
  /** Where the first few begin and end. */
  readonly #bounds: number[] = [];
  /** The others as texts, since buffers have no equality. */
  #texts: Set<string> | undefined;

  /** Whether the term from `start` to the sink's end was asked for before. */
  isRepeated({ bytes, length: end }: ByteSink, start: number): boolean {
    const bounds = this.#bounds;
    for (let place = 0; place < bounds.length; place += 2) {
      const other = bounds[place] as number;
      let left = end - start;
      if (bounds[place + 1] !== other + left) continue;
      // From the end: they begin with their path, which is often the same.
      while (left > 0 && bytes[start + left - 1] === bytes[other + left - 1]) left--;
      if (left === 0) return true;
    }
    if (bounds.length < 2 * FEW) {
      bounds.push(start, end);
      return false;
    }
    this.#texts ??= new Set();
    const { size } = this.#texts;
    return this.#texts.add(bytes.toString('latin1', start, end)).size === size;
  }
}
