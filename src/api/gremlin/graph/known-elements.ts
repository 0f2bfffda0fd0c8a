/** The vertices and edges that one request has read or written, so that it need not read them again. */
import type { Element } from '../language/values.ts';
import type { Budget } from '../traversal/budget.ts';

const CACHE_BYTES = 4 * 2 ** 20;

export class KnownElements {
  /** Keeps one object per element for the whole request, so that a traversal sees its own updates. */
  keepsIdentity = false;
  readonly #budget: Budget;
  readonly #cache = new Map<string, Element>();
  #cacheBytes = 0;

  constructor(budget: Budget) {
    this.#budget = budget;
  }

  get(key: string): Element | undefined {
    return this.#cache.get(key);
  }

  /** Returns the request's object for this element: the one that it already has, or else `element`. */
  remember<E extends Element>(element: E, bytes: number): E {
    const known = this.#cache.get(element.key);
    if (known?.exists && known.constructor === element.constructor) return known as E;
    element.bytes = bytes;
    this.#cacheBytes += bytes;
    if (this.keepsIdentity) this.#budget.reserve(2 * bytes);
    else if (this.#cacheBytes > CACHE_BYTES) this.clear();
    this.#cache.set(element.key, element);
    return element;
  }

  clear(): void {
    this.#cache.clear();
    this.#cacheBytes = 0;
  }

  /** Makes the request read these elements again. */
  discard(isOutdated: (element: Element) => boolean): void {
    for (const [key, element] of this.#cache) if (isOutdated(element)) this.#cache.delete(key);
  }

  forget(key: string): void {
    const known = this.#cache.get(key);
    if (known !== undefined) known.exists = false;
    this.#cache.delete(key);
  }
}
