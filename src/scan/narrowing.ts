/** Conditions on one property that must all hold, as one. */
import { assert, compareBytes } from '../base/index.ts';
import { type IndexedValue, intersectRanges, isEmptyRange } from '../index/index.ts';
import { type Access, type FilterAccess, NOTHING, type ScanAccess } from './access.ts';

/** Up to so many paths are compared one by one, without a Map of their texts for each execution. */
const PATHS_COMPARED_MAX = 16;

/** One value for each path, in the order in which paths came. */
class ByPath<T> {
  readonly values: T[] = [];
  readonly #ids: Buffer[] = [];
  #places: Map<string, number> | undefined;

  /** Where the value of a path is; at the end, where it has to be added, when there is none yet. */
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

/** Ranges of one property that must all hold, as one; elements of an array may satisfy them one by one. */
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
  // No bound falls inside a point: what a point has in common with another range is the point.
  return { kind, pathId, range, isPoint: a.isPoint || b.isPoint, isBelowArray, isExact: range.exact };
}

/** Filters of one property that must all hold, as one: its values are gone through once. */
function filterOfAll(filters: readonly FilterAccess[]): Access {
  const [first, second] = filters;
  assert(first !== undefined, 'a path is noted with its filter');
  if (second === undefined) return first;
  let { from, to } = first.range;
  for (const { range } of filters) {
    // Thousands may have the same bounds, as all do that are about every value.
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
