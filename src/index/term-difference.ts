/**
 * Finds the index terms (path id and encoded value) that a write removes and adds, so that replacing an item
 * changes only those entries of the index.
 */
import type { TermList } from './term-list.ts';

/** Up to this many pairs of terms are compared directly, which costs less than making strings of them. */
const PAIRS_MAX = 256;

/**
 * The indexes of the terms that only one of two versions of an item has. Most properties of a replaced item
 * are unchanged, and their terms then have the same index in both lists; only the others are looked up.
 */
export function differingTerms(old: TermList, now: TermList): [gone: number[], fresh: number[]] {
  const oldLeft: number[] = [];
  const nowLeft: number[] = [];
  for (let place = 0; place < old.count || place < now.count; place++) {
    if (place < old.count && place < now.count && old.isSameAs(place, now, place)) continue;
    if (place < old.count) oldLeft.push(place);
    if (place < now.count) nowLeft.push(place);
  }
  return [lackedBy(now, nowLeft, old, oldLeft), lackedBy(old, oldLeft, now, nowLeft)];
}

/** Those `places` of `terms` whose term is at none of the `otherPlaces` of `other`. */
function lackedBy(other: TermList, otherPlaces: number[], terms: TermList, places: number[]): number[] {
  if (places.length * otherPlaces.length <= PAIRS_MAX)
    return places.filter((place) => !otherPlaces.some((at) => terms.isSameAs(place, other, at)));
  const texts = new Set(otherPlaces.map((at) => other.textOf(at)));
  return places.filter((place) => !texts.has(terms.textOf(place)));
}
