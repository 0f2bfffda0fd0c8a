/**
 * Reads an index as one sorted sequence, for queries.
 *
 * An index is stored as several *posting runs*, each an immutable list of *index terms* (path id and encoded
 * value) with their item numbers. A later run removes an earlier run's number by listing it as `-1 - number`.
 * This is a k-way merge of the runs' cursors by term. Where several are at the same term, their numbers are
 * merged, and an addition and its removal cancel.
 */
import { assert } from '../../base/index.ts';
import type { TermText } from './posting-block.ts';
import type { RunCursor } from './run-cursor.ts';
import { compareSigned, numberIn, type SignedNumber, sumEqual } from './signed-numbers.ts';

/** A shorter list is cheaper to copy than to return as a part of its own. */
const UNCOPIED_MIN = 64;

/** Item numbers of one term. A term with many comes in several consecutive parts. */
export interface TermPart {
  readonly term: TermText;
  /** In the order of reading; not empty. */
  readonly numbers: readonly SignedNumber[];
}

/**
 * Merges several runs in order, and cancels removals against additions. Like its cursors, it does no I/O:
 * while `lacking` has cursors, the caller must supply each with the block that it wants.
 */
export class PostingMerge {
  /** The additions and removals that have cancelled each other so far. */
  cancelledCount = 0;
  readonly #reverse: boolean;
  /** The cursors that are at an entry, sorted by its term. */
  readonly #front: RunCursor[] = [];
  #lacking: RunCursor[] = [];

  constructor(cursors: readonly RunCursor[], reverse: boolean) {
    this.#reverse = reverse;
    for (const cursor of cursors) this.#place(cursor);
  }

  get lacking(): readonly RunCursor[] {
    return this.#lacking;
  }

  /** Call this after supplying every cursor of `lacking`. */
  supplied(): void {
    const cursors = this.#lacking;
    this.#lacking = [];
    for (const cursor of cursors) {
      assert(
        cursor.wanted === undefined || cursor.term === undefined,
        'a cursor that needs a block has no current entry',
      );
      this.#place(cursor);
    }
  }

  /** The next part; undefined at the end, and when a cursor lacks its block (see `lacking`). */
  next(): TermPart | undefined {
    const front = this.#front;
    while (this.#lacking.length === 0) {
      const first = front[0];
      if (first?.term === undefined) return undefined;
      const { term } = first;
      let equal = 1;
      while (equal < front.length && front[equal]?.term === term) equal++;
      const numbers = equal === 1 ? takeAll(first) : this.#takeEqual(equal);
      for (let at = equal - 1; at >= 0; at--) {
        const cursor = front[at] as RunCursor;
        if (cursor.place >= cursor.numbers.length) cursor.advance();
        this.#sink(at);
      }
      if (numbers.length > 0) return { term, numbers };
    }
    return undefined;
  }

  /**
   * Merges the numbers of the first `equal` cursors, which are at the same term. If a list continues in a
   * block that is not loaded yet, it stops at that list's last loaded number.
   */
  #takeEqual(equal: number): readonly SignedNumber[] {
    const sign = this.#reverse ? -1 : 1;
    // Runs of new items cover disjoint ranges of numbers, so in this order they need no sorting.
    const cursors = byFirstNumber(this.#front, equal, sign);
    let bound = Number.POSITIVE_INFINITY;
    for (const { numbers, goesOn } of cursors) {
      if (!goesOn) continue;
      bound = Math.min(bound, sign * numberIn(numbers[numbers.length - 1] as number));
    }
    const [first, second] = cursors as [RunCursor, RunCursor];
    const lastOfFirst = sign * numberIn(first.numbers[first.numbers.length - 1] as number);
    // A long list that ends before the others begin is a part of its own, and is not copied.
    if (
      first.numbers.length >= UNCOPIED_MIN &&
      lastOfFirst < sign * numberIn(second.numbers[second.place] as number)
    )
      return takeAll(first);
    const all: SignedNumber[] = [];
    let isPlain = true;
    let last = Number.NEGATIVE_INFINITY;
    for (const cursor of cursors) {
      const { numbers } = cursor;
      let place = cursor.place;
      for (; place < numbers.length; place++) {
        const signed = numbers[place] as number;
        const rank = sign * numberIn(signed);
        if (rank > bound) break;
        isPlain &&= rank > last;
        last = rank;
        all.push(signed);
      }
      cursor.place = place;
    }
    if (isPlain) return all;
    all.sort((a, b) => sign * compareSigned(a, b));
    const count = all.length;
    const left = sumEqual(all);
    this.cancelledCount += count - left.length;
    return left;
  }

  #place(cursor: RunCursor): void {
    this.#front.unshift(cursor);
    this.#sink(0);
  }

  /** Moves the cursor at `from` back to its sorted position, or out of the front if it is at no entry. */
  #sink(from: number): void {
    const front = this.#front;
    const cursor = front[from] as RunCursor;
    const { term } = cursor;
    let at = from;
    for (; at + 1 < front.length; at++) {
      const next = front[at + 1] as RunCursor;
      const other = next.term as TermText;
      if (term !== undefined && (this.#reverse ? other <= term : other >= term)) break;
      front[at] = next;
    }
    front[at] = cursor;
    if (term !== undefined) return;
    front.pop();
    if (cursor.wanted !== undefined) this.#lacking.push(cursor);
  }
}

/** The first `count` cursors, sorted by insertion: they are few, and mostly in order. */
function byFirstNumber(cursors: readonly RunCursor[], count: number, sign: number): RunCursor[] {
  const rankOf = ({ numbers, place }: RunCursor) => sign * numberIn(numbers[place] as number);
  const sorted = cursors.slice(0, count);
  for (let from = 1; from < count; from++) {
    const cursor = sorted[from] as RunCursor;
    const rank = rankOf(cursor);
    let at = from;
    for (; at > 0 && rankOf(sorted[at - 1] as RunCursor) > rank; at--)
      sorted[at] = sorted[at - 1] as RunCursor;
    sorted[at] = cursor;
  }
  return sorted;
}

function takeAll(cursor: RunCursor): readonly SignedNumber[] {
  const { numbers, place } = cursor;
  cursor.place = numbers.length;
  return place === 0 ? numbers : numbers.slice(place);
}
