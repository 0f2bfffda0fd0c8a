import { StepCounter, sortInTurns } from '../../base/index.ts';
import { findTerms, type TermText } from '../../index/index.ts';
import type { ItemNumber } from '../../scan/index.ts';
import { comparePostings, type TermPosting } from '../read/source-cursors.ts';
import type { UnstoredItem } from '../read/unstored-item.ts';
import { ALL_TERM } from './index-runs.ts';

/**
 * Items visited between two yields. One whose terms must be computed counts as `UNKNOWN_TERMS_COST` items.
 */
const ITEMS_PER_TURN = 256;
const UNKNOWN_TERMS_COST = 128;
/**
 * After this many scans of one path, its postings are sorted once: a list of values may scan it 1,000 times.
 */
const SCANS_MIN = 4;

export interface PostingsScan {
  /** The prefix of all terms of the path, and therefore of both bounds. */
  readonly path: TermText;
  readonly from: TermText;
  readonly to: TermText;
  readonly after?: TermPosting | undefined;
  readonly reverse?: boolean;
}

/**
 * The postings of a snapshot's dirty items. There can be many thousands, so they are computed only when a
 * scan needs them, and the computation yields to the event loop.
 */
export class MemoryPostings {
  readonly #items: ReadonlyMap<ItemNumber, UnstoredItem>;
  readonly #turn: () => Promise<void>;
  readonly #scans = new Map<TermText, number>();
  /** All postings of a path in order. */
  readonly #paths = new Map<TermText, Promise<readonly TermPosting[]>>();

  constructor(items: ReadonlyMap<ItemNumber, UnstoredItem>, turn: () => Promise<void>) {
    this.#items = items;
    this.#turn = turn;
  }

  /** Returns the postings in the scan's range and direction. */
  async scan({ path, from, to, after, reverse = false }: PostingsScan): Promise<TermPosting[]> {
    if (this.#items.size === 0) return [];
    const isWanted = (term: TermText) => term >= from && term < to;
    const all = this.#wholePath(path);
    const sorted =
      all === undefined ? await this.#gather(commonPrefix(from, to), isWanted) : within(await all, from, to);
    if (reverse) sorted.reverse();
    if (after === undefined) return sorted;
    const sign = reverse ? -1 : 1;
    return sorted.filter((posting) => comparePostings(posting, after) * sign > 0);
  }

  /** The items without a posting in the range, in no order. An item has at most one there. */
  async missing({ path, from, to }: PostingsScan): Promise<ItemNumber[]> {
    const found = await this.#find(path, (term) => term >= from && term < to);
    if (found.length === this.#items.size) return [];
    const present = new Set(found.map(({ number }) => number));
    return [...this.#items.keys()].filter((number) => !present.has(number));
  }

  /** All sorted postings of a path; undefined until the path has been scanned `SCANS_MIN` times. */
  #wholePath(path: TermText): Promise<readonly TermPosting[]> | undefined {
    const scans = (this.#scans.get(path) ?? 0) + 1;
    this.#scans.set(path, scans);
    if (scans < SCANS_MIN) return undefined;
    let all = this.#paths.get(path);
    if (all === undefined) {
      all = this.#gather(path, () => true);
      this.#paths.set(path, all);
    }
    return all;
  }

  async #gather(prefix: TermText, isWanted: (term: TermText) => boolean): Promise<TermPosting[]> {
    return sortInTurns(await this.#find(prefix, isWanted), comparePostings, this.#turn);
  }

  async #find(prefix: TermText, isWanted: (term: TermText) => boolean): Promise<TermPosting[]> {
    if (prefix === ALL_TERM) return [...this.#items.keys()].map((number) => ({ term: ALL_TERM, number }));
    const found: TermPosting[] = [];
    const steps = new StepCounter(ITEMS_PER_TURN);
    for (const item of this.#items.values()) {
      steps.add(item.hasTerms ? 1 : UNKNOWN_TERMS_COST);
      const terms: TermText[] = [];
      findTerms(item.terms, prefix, terms);
      for (const term of terms) if (isWanted(term)) found.push({ term, number: item.number });
      if (steps.isDue()) await this.#turn();
    }
    return found;
  }
}

/** Every term between two bounds begins with this, so an equality filter copies no other term. */
function commonPrefix(from: TermText, to: TermText): TermText {
  let length = 0;
  while (length < from.length && from[length] === to[length]) length++;
  return from.slice(0, length);
}

function within(postings: readonly TermPosting[], from: TermText, to: TermText): TermPosting[] {
  return postings.slice(placeOf(postings, from), placeOf(postings, to));
}

/** The index of the first posting whose term is not below `bound`. */
function placeOf(postings: readonly TermPosting[], bound: TermText): number {
  let from = 0;
  let to = postings.length;
  while (from < to) {
    const middle = (from + to) >> 1;
    if ((postings[middle] as TermPosting).term < bound) from = middle + 1;
    else to = middle;
  }
  return from;
}
