/**
 * The postings of the items in an overlay, for the paths that queries read.
 *
 * Each path has an immutable, sorted list of the postings at some length of the overlay. A scan seeks in that
 * list, and searches the terms of the items that the list lacks (the *tail*) one by one. Once such searches
 * have cost as much as merging the tail into the list would, the next scan merges it. So a single query after
 * a bulk load sorts nothing, and steady queries search a short tail.
 */
import { finishInTurns, StepCounter, type Steps, sortSteps, WORK_PER_TURN } from '../../base/index.ts';
import {
  type PackedTerms,
  type PathRange,
  type PostingRange,
  TermSearch,
  type TermText,
} from '../../index/index.ts';
import { ALL_TERM, KEY_PATH, keyTerm } from '../indexing/index-runs.ts';
import { type Cursor, comparePostings, type TermPosting } from '../indexing/source-cursors.ts';
import type { UnstoredItem } from './unstored-item.ts';

/**
 * In about nanoseconds. A search costs `item` and `termByte`, but yields as if each item cost `visited`.
 * `sorted` includes copying the term, and `indexed` is one step of `LazyTerms`.
 */
const WORK = { item: 32, visited: 512, termByte: 1, sorted: 512, passed: 16, indexed: WORK_PER_TURN / 2 };
/** Postings that a cursor passes between two chances to yield. It may parse an item for its time to live. */
const POSTINGS_PER_TURN = 256;
/** Sorts after every byte. */
const BEYOND_BYTES = '\u0100';

export interface PostingsScan extends PathRange, PostingRange {
  /** For a scan of `ALL_TERM`: it lists only the items without a term in this range. */
  readonly lacking?: PathRange | undefined;
}

/** One query's snapshot of the overlay. */
export interface PostingsReader {
  readonly length: number;
  /** Whether the query sees an item that is current in its snapshot. */
  readonly shows: (item: UnstoredItem) => boolean;
  readonly turn: () => Promise<void>;
  /** Called between the steps of computing terms. It may throw to end the read. */
  readonly onIndexing: (() => void) | undefined;
}

interface ItemPosting extends TermPosting {
  readonly item: UnstoredItem;
}

/** The postings of the items that are current at `length`. */
interface SortedList {
  readonly length: number;
  readonly postings: readonly ItemPosting[];
}

class SortedPath {
  list: SortedList = { length: 0, postings: [] };
  /** The work of scans that a merge would have saved, and that of the merge as the last scan judged it. */
  wastedWork = 0;
  mergeWork = Number.POSITIVE_INFINITY;
  /** Every scan of the path advances the running merge, so it does not depend on the query that began it. */
  merging: Steps<void> | undefined;
}

type Items = readonly (UnstoredItem | undefined)[];

/** Of `items` from `first` to before `end`, those that are current at `length`. */
interface Tail {
  readonly items: Items;
  readonly first: number;
  readonly end: number;
  readonly length: number;
}

/** What a search of a tail has found, in order. */
interface Found {
  readonly postings: readonly ItemPosting[];
  /** The work of the search, without the sort. */
  readonly work: number;
  /** The postings that the tail has in the whole path. */
  readonly pathCount: number;
}

export class MemoryPostings {
  readonly #added: Items;
  readonly #replaced: Items;
  readonly #paths = new Map<string, SortedPath>();

  /** The items that each position of the overlay has added and replaced. The overlay appends to both. */
  constructor(added: Items, replaced: Items) {
    this.#added = added;
    this.#replaced = replaced;
  }

  /** The postings in the scan's range and direction. The cursor does nothing before its first read. */
  scan<T>(reader: PostingsReader, scan: PostingsScan, convert: (posting: TermPosting) => T): Cursor<T> {
    return new MemoryCursor(this.#open(reader, scan), reader, convert);
  }

  *#open(reader: PostingsReader, scan: PostingsScan): Steps<Lanes> {
    const { length } = reader;
    const path = this.#pathOf(scan);
    // Afterwards all items of the snapshot have their terms, whichever list another query leaves meanwhile.
    if (!isStanding(scan)) yield* computeTerms(this.#tailOf(path.list, length), reader);
    if (path.wastedWork >= path.mergeWork && length > path.list.length)
      path.merging ??= this.#merge(path, length, scan);
    const { merging } = path;
    while (merging?.next().done === false) yield;
    if (path.merging === merging) path.merging = undefined;
    const { list } = path;
    const { postings, work, pathCount } = yield* search(this.#tailOf(list, length), scan);
    if (list === path.list && length > list.length) {
      path.wastedWork += work + WORK.sorted * postings.length;
      path.mergeWork = work + WORK.sorted * pathCount + WORK.passed * list.postings.length;
    }
    return { path, sorted: new Lane(list.postings, scan), tail: new Lane(postings, scan) };
  }

  #pathOf({ path: id, lacking }: PostingsScan): SortedPath {
    const name = lacking === undefined ? id : `without ${lacking.path}`;
    const path = this.#paths.get(name) ?? new SortedPath();
    this.#paths.set(name, path);
    return path;
  }

  /** A list lacks the later items of a longer snapshot, and the since replaced items of a shorter one. */
  #tailOf(list: SortedList, length: number): Tail {
    if (length < list.length) return { items: this.#replaced, first: length, end: list.length, length };
    return { items: this.#added, first: list.length, end: length, length };
  }

  *#merge(path: SortedPath, length: number, { path: id, lacking }: PostingsScan): Steps<void> {
    const whole = { path: id, from: id, to: id + BEYOND_BYTES, lacking };
    const tail = yield* search(this.#tailOf(path.list, length), whole);
    path.list = { length, postings: yield* mergeSteps(path.list.postings, tail.postings, length) };
    path.wastedWork = 0;
  }
}

function* computeTerms({ items, first, end, length }: Tail, { onIndexing }: PostingsReader): Steps<void> {
  const steps = new StepCounter(WORK_PER_TURN);
  for (let position = first; position < end; position++) {
    const item = items[position];
    if (!item?.isCurrentAt(length)) continue;
    while (item.terms.packed === undefined) {
      item.terms.advance(item.view().body);
      steps.add(WORK.indexed);
      if (!steps.isDue()) continue;
      onIndexing?.();
      yield;
    }
  }
}

function* search({ items, first, end, length }: Tail, scan: PostingsScan): Steps<Found> {
  const { path, from, to, lacking } = scan;
  const standingTermOf = isStanding(scan) ? STANDING_TERMS.get(path) : undefined;
  const terms = new TermSearch(lacking ?? scan);
  const steps = new StepCounter(WORK_PER_TURN);
  const postings: ItemPosting[] = [];
  let [work, itemCount] = [WORK.item * (end - first), 0];
  for (let position = first; position < end; position++) {
    const item = items[position];
    if (!item?.isCurrentAt(length)) continue;
    itemCount++;
    const before = postings.length;
    const take = (term: TermText) => postings.push({ term, number: item.number, item });
    if (standingTermOf !== undefined) {
      const term = standingTermOf(item);
      if (term >= from && term < to) take(term);
    } else {
      const packed = item.terms.packed as PackedTerms;
      while (terms.next(packed, take)) yield;
      if (lacking !== undefined && postings.splice(before).length === 0) take(ALL_TERM);
      work += WORK.termByte * packed.length;
    }
    steps.add(WORK.visited + WORK.sorted * (postings.length - before));
    if (steps.isDue()) yield;
  }
  const pathCount = (standingTermOf ?? lacking) ? itemCount : terms.pathCount;
  return { postings: yield* sortSteps(postings, comparePostings), work, pathCount };
}

/** The terms that an item has regardless of its content, by their paths. */
const STANDING_TERMS = new Map<TermText, (item: UnstoredItem) => TermText>([
  [ALL_TERM, () => ALL_TERM],
  [KEY_PATH, ({ epk }) => keyTerm(epk)],
]);

function isStanding({ path, lacking }: PostingsScan): boolean {
  return lacking === undefined && STANDING_TERMS.has(path);
}

/** Merges two sorted lists. It leaves out the old postings whose items are not current at `length`. */
function* mergeSteps(
  old: readonly ItemPosting[],
  added: readonly ItemPosting[],
  length: number,
): Steps<readonly ItemPosting[]> {
  if (old.length === 0) return added;
  const merged: ItemPosting[] = [];
  const steps = new StepCounter(WORK_PER_TURN);
  for (let [next, place] = [0, 0]; next <= added.length; next++) {
    const posting = added[next];
    const end = posting === undefined ? old.length : placeOf(old, posting, place);
    for (; place < end; place++) {
      const kept = old[place] as ItemPosting;
      if (kept.item.isCurrentAt(length)) merged.push(kept);
      steps.add(WORK.passed);
      if (steps.isDue()) yield;
    }
    if (posting !== undefined) merged.push(posting);
    steps.add(WORK.sorted);
    if (steps.isDue()) yield;
  }
  return merged;
}

/** The index of the first posting that is not below `bound`, which must be `from` or more. */
function placeOf(postings: readonly TermPosting[], bound: TermPosting, from = 0): number {
  let [low, high] = [from, postings.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (comparePostings(postings[middle] as TermPosting, bound) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The part of a sorted list that a scan has yet to read. */
class Lane {
  readonly #postings: readonly ItemPosting[];
  readonly step: 1 | -1;
  #place: number;
  #left: number;

  constructor(postings: readonly ItemPosting[], { from, to, after, reverse = false }: PostingRange) {
    let low = placeOf(postings, { term: from, number: -1 });
    let high = placeOf(postings, { term: to, number: -1 }, low);
    if (after !== undefined && reverse) high = Math.min(high, placeOf(postings, after, low));
    else if (after !== undefined)
      low = placeOf(postings, { term: after.term, number: after.number + 1 }, low);
    this.#postings = postings;
    this.step = reverse ? -1 : 1;
    this.#place = reverse ? high - 1 : low;
    this.#left = high - low;
  }

  get head(): ItemPosting | undefined {
    return this.#left > 0 ? this.#postings[this.#place] : undefined;
  }

  advance(): void {
    this.#place += this.step;
    this.#left--;
  }
}

interface Lanes {
  readonly path: SortedPath;
  readonly sorted: Lane;
  readonly tail: Lane;
}

class MemoryCursor<T> implements Cursor<T> {
  readonly #opening: Steps<Lanes>;
  readonly #reader: PostingsReader;
  readonly #convert: (posting: TermPosting) => T;
  #lanes: Lanes | undefined;

  constructor(opening: Steps<Lanes>, reader: PostingsReader, convert: (posting: TermPosting) => T) {
    this.#opening = opening;
    this.#reader = reader;
    this.#convert = convert;
  }

  async next(count: number): Promise<T[]> {
    const { length, shows, turn } = this.#reader;
    this.#lanes ??= await finishInTurns(this.#opening, turn);
    const { path, sorted, tail } = this.#lanes;
    const found: T[] = [];
    for (let passed = 1; found.length < count; passed++) {
      const [old, added] = [sorted.head, tail.head];
      const isOld =
        added === undefined || (old !== undefined && sorted.step * comparePostings(old, added) < 0);
      const posting = isOld ? old : added;
      if (posting === undefined) break;
      (isOld ? sorted : tail).advance();
      if (!posting.item.isCurrentAt(length)) path.wastedWork += WORK.passed;
      else if (shows(posting.item)) found.push(this.#convert(posting));
      if (passed % POSTINGS_PER_TURN === 0) await turn();
    }
    return found;
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}
