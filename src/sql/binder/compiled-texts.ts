import { WeightedCache } from '../../base/index.ts';
import { TEXT_AT_ONCE } from '../syntax/parser.ts';

/**
 * The total length of the cached texts, in UTF-16 units. One unit takes up to 90 bytes when compiled, so this
 * is about 100 MB at worst. Two queries of the maximum length fit.
 */
const KEPT_WEIGHT_MAX = 1_200_000;
/** A floor under the weight keeps the number of tiny entries bounded too. */
const WEIGHT_LEAST = 200;
/** The most recent texts are held even if not cached, because clients ask for a plan and then for a page. */
const LATEST_MAX = 16;
/** The set of seen texts is cleared when it reaches this size. */
const SEEN_MAX = 4_096;

/**
 * A cache of compiled queries that admits a short text only when it is compiled a second time. Applications
 * that inline values never repeat a text. Caching and evicting each of those would cost more in garbage
 * collection than compiling does, and would lengthen the collector's pauses.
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
    // `prepareQuery` compiles a long text ahead of time, and relies on finding it here.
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
