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

/** Calls `visit` with the offset and length of each term, in order. */
function visitTerms(packed: PackedTerms, visit: (from: number, length: number) => void): void {
  if (packed === NO_TERMS) return;
  const countAt = packed.length - COUNT_CHARACTERS;
  const count = numberAt(packed, countAt) * 65_536 + numberAt(packed, countAt + 2);
  let from = 0;
  for (let at = countAt - LENGTH_CHARACTERS * count; at < countAt; at += LENGTH_CHARACTERS) {
    const length = numberAt(packed, at);
    visit(from, length);
    from += length;
  }
}

/** Adds to `found` those of the terms that begin with `start`. */
export function findTerms(packed: PackedTerms, start: string, found: TermText[]): void {
  const first = start.charCodeAt(0);
  visitTerms(packed, (from, length) => {
    if (packed.charCodeAt(from) === first && packed.startsWith(start, from))
      found.push(standalone(packed.slice(from, from + length)));
  });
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
