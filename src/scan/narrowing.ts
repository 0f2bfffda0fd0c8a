/**
 * Merges the terms of an intersection of index lookups that constrain the same property, so that its index is
 * read once. `a > 1 AND a < 5` becomes one range, and `a > 5 AND a < 1` finds nothing without any read.
 */
import { assert, compareBytes } from '../base/index.ts';
import { type IndexedValue, intersectRanges, isEmptyRange } from '../index/index.ts';
import { type Access, type FilterAccess, NOTHING, type ScanAccess } from './access.ts';

/** Up to this many paths are found by linear search, which saves building a Map for each execution. */
const PATHS_COMPARED_MAX = 16;

/** One value for each path, in order of first appearance. */
class ByPath<T> {
  readonly values: T[] = [];
  readonly #ids: Buffer[] = [];
  #places: Map<string, number> | undefined;

  /** The index of a path's value. For a new path it is the end of `values`, where the caller must add it. */
  placeOf(id: Buffer): number {
    const known = this.#places === undefined ? this.#search(id) : this.#places.get(id.toString('latin1'));
    if (known !== undefined) return known;
    const place = this.#ids.push(id) - 1;
    this.#places?.set(id.toString('latin1'), place);
    if (place === PATHS_COMPARED_MAX) {
      this.#places = new Map(this.#ids.map((one, index) => [one.toString('latin1'), index]));
    }
    return place;
  }

  #search(id: Buffer): number | undefined {
    for (let i = 0; i < this.#ids.length; i++) {
      const one = this.#ids[i] as Buffer;
      if (one === id || compareBytes(one, id) === 0) return i;
    }
    return undefined;
  }
}

/**
 * Intersects the ranges, and the filters, on each property. Ranges below an array stay separate, because
 * different elements may satisfy them.
 */
export function narrowed(terms: readonly Access[]): readonly Access[] {
  if (terms.length < 2) return terms;
  const scans = new ByPath<ScanAccess>();
  let filters: ByPath<FilterAccess[]> | undefined;
  const found: Access[] = [];
  for (const term of terms) {
    if (term.kind === 'filter') {
      filters ??= new ByPath();
      const place = filters.placeOf(term.pathId);
      const known = filters.values[place];
      if (known === undefined) filters.values.push([term]);
      else known.push(term);
      continue;
    }
    if (term.kind !== 'scan' || term.isBelowArray) {
      found.push(term);
      continue;
    }
    const place = scans.placeOf(term.pathId);
    const known = scans.values[place];
    const scan = known === undefined ? term : scanOfBoth(known, term);
    if (scan === undefined) return [NOTHING];
    scans.values[place] = scan;
  }
  for (const scan of scans.values) found.push(scan);
  if (filters !== undefined) for (const sharing of filters.values) found.push(filterOfAll(sharing));
  return found;
}

/** Undefined when no value can satisfy both. */
function scanOfBoth(a: ScanAccess, b: ScanAccess): ScanAccess | undefined {
  const range = intersectRanges(
    { from: a.range.from, to: a.range.to, exact: a.isExact },
    { from: b.range.from, to: b.range.to, exact: b.isExact },
  );
  if (isEmptyRange(range)) return undefined;
  const { kind, pathId, isBelowArray } = a;
  // A non-empty intersection of a point with any range is that point.
  return { kind, pathId, range, isPoint: a.isPoint || b.isPoint, isBelowArray, isExact: range.exact };
}

/** Combines the filters on one property, so that its values are scanned once. */
function filterOfAll(filters: readonly FilterAccess[]): Access {
  const [first, second] = filters;
  assert(first !== undefined, 'a path is noted with its filter');
  if (second === undefined) return first;
  let { from, to } = first.range;
  for (const { range } of filters) {
    // Compare identity first: thousands of filters may share the same bounds.
    if (range.from !== from && Buffer.compare(range.from, from) > 0) from = range.from;
    if (range.to !== to && Buffer.compare(range.to, to) < 0) to = range.to;
  }
  if (Buffer.compare(from, to) >= 0) return NOTHING;
  const holds = (value: IndexedValue): boolean | undefined => {
    let isTold = true;
    for (const filter of filters) {
      const own = filter.holds(value);
      if (own === false) return false;
      isTold &&= own === true;
    }
    return isTold ? true : undefined;
  };
  const isExact = filters.every((filter) => filter.isExact);
  const spellings = filters.find((filter) => filter.spellings !== undefined)?.spellings;
  return { ...first, range: { from, to }, holds, spellings, isExact };
}
