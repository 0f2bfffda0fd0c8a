import { StepCounter, sortInTurns } from '../../base/index.ts';
import { type PathRange, TermSearch, type TermText } from '../../index/index.ts';
import type { ItemNumber } from '../../scan/index.ts';
import { comparePostings, type TermPosting } from '../read/source-cursors.ts';
import type { UnstoredItem } from '../read/unstored-item.ts';
import { ALL_TERM } from './index-runs.ts';

/** Items with known terms that are visited between two yields. */
const ITEMS_PER_TURN = 256;
/**
 * After some scans of one path, its postings are sorted once: a list of values may scan it 1,000 times. That
 * pays later where each item has many postings, as in a text index.
 */
const SCANS_BEFORE_SORT = { perPostingOfItem: 3, max: 32 };
/** Sorts after every byte. */
const BEYOND_BYTES = '\u0100';

export interface PostingsScan extends PathRange {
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
  readonly #onIndexing: (() => void) | undefined;
  /** For each path that was scanned: how many more scans precede its sort. */
  readonly #scansLeft = new Map<TermText, number>();
  /** All postings of a path in order. */
  readonly #paths = new Map<TermText, Promise<readonly TermPosting[]>>();

  constructor(
    items: ReadonlyMap<ItemNumber, UnstoredItem>,
    turn: () => Promise<void>,
    onIndexing?: () => void,
  ) {
    this.#onIndexing = onIndexing;
    this.#items = items;
    this.#turn = turn;
  }

  /** Returns the postings in the scan's range and direction. */
  async scan({ path, from, to, after, reverse = false }: PostingsScan): Promise<TermPosting[]> {
    if (this.#items.size === 0) return [];
    const all = this.#wholePath(path);
    const sorted = all === undefined ? await this.#gather({ path, from, to }) : within(await all, from, to);
    if (reverse) sorted.reverse();
    if (after === undefined) return sorted;
    const sign = reverse ? -1 : 1;
    return sorted.filter((posting) => comparePostings(posting, after) * sign > 0);
  }

  /** The items without a posting in the range, in no order. An item has at most one there. */
  async missing(range: PathRange): Promise<ItemNumber[]> {
    const found = await this.#find(range);
    if (found.length === this.#items.size) return [];
    const present = new Set(found.map(({ number }) => number));
    return [...this.#items.keys()].filter((number) => !present.has(number));
  }

  /** All sorted postings of a path; undefined until the path has been scanned often enough. */
  #wholePath(path: TermText): Promise<readonly TermPosting[]> | undefined {
    const left = this.#scansLeft.get(path) ?? SCANS_BEFORE_SORT.max;
    this.#scansLeft.set(path, left - 1);
    if (left > 0) return undefined;
    let all = this.#paths.get(path);
    if (all === undefined) {
      all = this.#gather({ path, from: path, to: path + BEYOND_BYTES });
      this.#paths.set(path, all);
    }
    return all;
  }

  async #gather(range: PathRange): Promise<TermPosting[]> {
    return sortInTurns(await this.#find(range), comparePostings, this.#turn);
  }

  async #find(range: PathRange): Promise<TermPosting[]> {
    if (range.path === ALL_TERM) return [...this.#items.keys()].map((number) => ({ term: ALL_TERM, number }));
    const found: TermPosting[] = [];
    const steps = new StepCounter(ITEMS_PER_TURN);
    const search = new TermSearch(range);
    for (const item of this.#items.values()) {
      const { terms, number } = item;
      while (terms.packed === undefined) {
        terms.advance(item.text);
        steps.add(ITEMS_PER_TURN / 2);
        if (!steps.isDue()) continue;
        this.#onIndexing?.();
        await this.#turn();
      }
      while (search.next(terms.packed, (term) => found.push({ term, number }))) await this.#turn();
      steps.add();
      if (steps.isDue()) await this.#turn();
    }
    const { perPostingOfItem, max } = SCANS_BEFORE_SORT;
    const worthwhile = perPostingOfItem * Math.max(1, search.pathCount / Math.max(1, this.#items.size)) - 1;
    this.#scansLeft.set(range.path, Math.min(worthwhile, this.#scansLeft.get(range.path) ?? max));
    return found;
  }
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
