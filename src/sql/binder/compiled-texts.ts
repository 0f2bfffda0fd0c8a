import { WeightedCache } from '../../base/index.ts';
import { TEXT_AT_ONCE } from '../syntax/parser.ts';

/**
 * Sum of the lengths of the texts that are kept compiled, in UTF-16 units. Each takes up to 90 bytes once
 * it is compiled, so this is some 100 MB at the worst. Two of the longest that there may be fit.
 */
const KEPT_WEIGHT_MAX = 1_200_000;
/** A floor under the weight keeps the number of tiny entries bounded too. */
const WEIGHT_LEAST = 200;
/** Texts that came last, whether or not they are kept: clients ask for a plan and for a page. */
const LATEST_MAX = 16;
/** Texts are remembered as seen until there are so many. */
const SEEN_MAX = 4_096;

/**
 * What was made of texts. Applications that write values into their queries never come back to one: a text
 * is kept when it comes again after a while. To keep each and drop it later costs more in the collection of
 * garbage than to compile it, and makes the collections long.
 */
export class CompiledTexts<T> {
  readonly #kept = new WeightedCache<string, T>(KEPT_WEIGHT_MAX);
  readonly #latest: { readonly text: string; readonly compiled: T }[] = [];
  #next = 0;
  #seen = new Set<string>();

  get(text: string): T | undefined {
    return this.#kept.get(text) ?? this.#latest.find((one) => one.text === text)?.compiled;
  }

  set(text: string, compiled: T): void {
    // Who has compiled a long one piece by piece counts on finding it.
    if (text.length > TEXT_AT_ONCE || this.#seen.has(text)) {
      this.#kept.set(text, compiled, text.length + WEIGHT_LEAST);
      return;
    }
    if (this.#seen.size >= SEEN_MAX) this.#seen = new Set();
    this.#seen.add(text);
    this.#latest[this.#next] = { text, compiled };
    this.#next = (this.#next + 1) % LATEST_MAX;
  }
}
