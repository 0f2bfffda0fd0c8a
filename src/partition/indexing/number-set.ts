import { ORIGIN_MAX } from '../../causality/index.ts';
import type { Incarnation } from '../../merge/index.ts';

/** The step between the numbers of items that one region creates consecutively. */
const STRIDE = ORIGIN_MAX + 1;
const PAGE_WORDS = 1024;
const PAGE_SPAN = PAGE_WORDS * 32 * STRIDE;

interface Page {
  /** One bit for each item number of one region. */
  readonly bits: Uint32Array;
  count: number;
}

/**
 * A set of item numbers that takes about one bit for each if they were created consecutively. Copies are
 * cheap, because they share pages until one of them writes (copy-on-write).
 */
export class NumberSet {
  /** Keyed by a range of numbers and an origin. */
  readonly #pages: Map<number, Page>;
  /** The pages that no copy shares. */
  #own = new Set<Page>();

  constructor(pages?: ReadonlyMap<number, Page>) {
    this.#pages = new Map(pages);
  }

  get isEmpty(): boolean {
    return this.#pages.size === 0;
  }

  has(number: Incarnation): boolean {
    const page = this.#pages.get(pageOf(number));
    if (page === undefined) return false;
    const bit = bitOf(number);
    return ((page.bits[bit >>> 5] as number) & (1 << (bit & 31))) !== 0;
  }

  add(number: Incarnation): void {
    if (this.has(number)) return;
    const page = this.#open(pageOf(number));
    const bit = bitOf(number);
    page.bits[bit >>> 5] = (page.bits[bit >>> 5] as number) | (1 << (bit & 31));
    page.count += 1;
  }

  delete(number: Incarnation): void {
    if (!this.has(number)) return;
    const place = pageOf(number);
    const page = this.#open(place);
    const bit = bitOf(number);
    page.bits[bit >>> 5] = (page.bits[bit >>> 5] as number) & ~(1 << (bit & 31));
    page.count -= 1;
    if (page.count === 0) this.#drop(place, page);
  }

  /** Returns a page that may be changed, copying it first if it is shared. */
  #open(place: number): Page {
    const known = this.#pages.get(place);
    if (known !== undefined && this.#own.has(known)) return known;
    const bits = known === undefined ? new Uint32Array(PAGE_WORDS) : known.bits.slice();
    const page = { bits, count: known?.count ?? 0 };
    this.#pages.set(place, page);
    this.#own.add(page);
    return page;
  }

  #drop(place: number, page: Page): void {
    this.#pages.delete(place);
    this.#own.delete(page);
  }

  /** A copy that is independent of later changes to this set. */
  copy(): NumberSet {
    this.#own = new Set();
    return new NumberSet(this.#pages);
  }

  /** Removes and returns up to `count` numbers. */
  take(count: number): Incarnation[] {
    const taken: Incarnation[] = [];
    for (const [place, { bits }] of this.#pages) {
      const first = Math.floor(place / STRIDE) * PAGE_SPAN + (place % STRIDE);
      for (let bit = 0; bit < PAGE_WORDS * 32 && taken.length < count; bit++) {
        if (bits[bit >>> 5] === 0) bit |= 31;
        else if (((bits[bit >>> 5] as number) & (1 << (bit & 31))) !== 0) taken.push(first + bit * STRIDE);
      }
      if (taken.length >= count) break;
    }
    for (const number of taken) this.delete(number);
    return taken;
  }
}

function pageOf(number: Incarnation): number {
  const high = Math.floor(number / PAGE_SPAN);
  return high * STRIDE + ((number - high * PAGE_SPAN) % STRIDE);
}

function bitOf(number: Incarnation): number {
  return Math.floor((number - Math.floor(number / PAGE_SPAN) * PAGE_SPAN) / STRIDE);
}
