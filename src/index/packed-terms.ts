import { assert } from '../base/index.ts';
import { TERM_LENGTH_MAX, type TermText } from './postings/posting-block.ts';
import type { TermList } from './term-list.ts';

/**
 * All terms of an item as one string, with one character per byte: the concatenated terms, then each term's
 * length in two characters, then their count in four. It is meant for long-lived terms: twenty small strings,
 * and the strings that they were sliced from, cost the garbage collector several times as much.
 */
export type PackedTerms = string;

export const NO_TERMS: PackedTerms = '';

const LENGTH_CHARACTERS = 2;
/** An item can have some hundred thousand elements in its arrays. */
const COUNT_CHARACTERS = 4;

/** Does not change the terms of the list. */
export function packTerms(terms: TermList): PackedTerms {
  const { count } = terms;
  if (count === 0) return NO_TERMS;
  terms.reserve(LENGTH_CHARACTERS * count + COUNT_CHARACTERS);
  const { bytes } = terms;
  let at = terms.length;
  for (let place = 0; place < count; place++)
    at = bytes.writeUInt16BE(terms.startOf(place + 1) - terms.startOf(place), at);
  at = bytes.writeUInt32BE(count, at);
  return bytes.toString('latin1', 0, at);
}

/** The terms of one path from `from` to before `to`. Both bounds begin with `path`. */
export interface PathRange {
  readonly path: TermText;
  readonly from: TermText;
  readonly to: TermText;
}

/** The terms that one call of `TermSearch.next` visits. */
const TERMS_PER_STEP = 1_024;

/** Finds the terms of a range in one item after another. It copies no other term. */
export class TermSearch {
  /** How many of the visited terms belong to the range's path. */
  pathCount = 0;
  readonly #range: PathRange;
  /** In the current item: the number of visited terms, and the offset of the next. */
  #place = 0;
  #start = 0;

  constructor(range: PathRange) {
    this.#range = range;
  }

  /** Passes the item's next terms in the range to `take`. If it returns true, call it again for that item. */
  next(packed: PackedTerms, take: (term: TermText) => void): boolean {
    if (packed === NO_TERMS) return false;
    const { path, from, to } = this.#range;
    const first = path.charCodeAt(0);
    const countAt = packed.length - COUNT_CHARACTERS;
    const count = numberAt(packed, countAt) * 65_536 + numberAt(packed, countAt + 2);
    const last = Math.min(count, this.#place + TERMS_PER_STEP);
    let end = this.#start;
    for (let place = this.#place; place < last; place++) {
      const start = end;
      end += numberAt(packed, countAt - LENGTH_CHARACTERS * (count - place));
      if (packed.charCodeAt(start) !== first || !packed.startsWith(path, start)) continue;
      this.pathCount++;
      if (this.#isBelow(packed, start, end, to) && !this.#isBelow(packed, start, end, from))
        take(standalone(packed.slice(start, end)));
    }
    const hasMore = last < count;
    this.#place = hasMore ? last : 0;
    this.#start = hasMore ? end : 0;
    return hasMore;
  }

  #isBelow(packed: PackedTerms, start: number, end: number, bound: TermText): boolean {
    const length = Math.min(end - start, bound.length);
    for (let at = this.#range.path.length; at < length; at++) {
      const order = packed.charCodeAt(start + at) - bound.charCodeAt(at);
      if (order !== 0) return order < 0;
    }
    return end - start < bound.length;
  }
}

const scratch = Buffer.alloc(TERM_LENGTH_MAX);

/**
 * Copies a term. A slice would keep its whole parent string alive in V8, and take twice as long to compare.
 */
function standalone(term: TermText): TermText {
  assert(term.length <= scratch.length, 'a term has at most 1,024 bytes');
  return scratch.toString('latin1', 0, scratch.write(term, 'latin1'));
}

function numberAt(packed: PackedTerms, place: number): number {
  return packed.charCodeAt(place) * 256 + packed.charCodeAt(place + 1);
}
