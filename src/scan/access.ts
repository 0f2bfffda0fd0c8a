/**
 * Access paths: trees of index lookups that find the items which may satisfy a condition, and the functions
 * that combine and simplify them.
 *
 * An index is a sorted list of *postings*: (path id, encoded value, item number). A leaf of the tree selects
 * postings of one path, and inner nodes intersect or unite the item numbers. With both paths indexed,
 * `a = 1 AND b > 2` is an `and` of a point scan and a range scan. Nothing is read here: `candidates.ts` runs
 * the tree.
 */
import { assert, finish, prefixEnd, SpreadMap, StepCounter, type Steps } from '../base/index.ts';
import { type IndexedValue, type Spellings, typeRange } from '../index/index.ts';

/**
 * An access path: a condition bound to a container's indexes and to parameter values. It describes the item
 * numbers that can satisfy the condition. If `isExact` is set, all of them do, so the items need no test.
 */
export type Access =
  /** No restriction; exact when the condition holds for every item. */
  | { readonly kind: 'everything'; readonly isExact: boolean }
  | { readonly kind: 'nothing'; readonly isExact: true }
  | ScanAccess
  | PointsAccess
  | FilterAccess
  | ExceptAccess
  /** Has two or more `terms`. */
  | { readonly kind: 'and' | 'or'; readonly terms: readonly Access[]; readonly isExact: boolean };

export interface ScanAccess {
  readonly kind: 'scan';
  readonly pathId: Buffer;
  readonly range: { readonly from: Buffer; readonly to: Buffer };
  /** Whether all postings have the one encoded value `range.from`, and so are ordered by item number. */
  readonly isPoint: boolean;
  /** Whether an item can have several postings at the path. */
  readonly isBelowArray: boolean;
  readonly isExact: boolean;
  /** For a scan of a composite index: the scans of its leading paths, which it replaces. */
  readonly replaced?: readonly ScanAccess[];
}

/** Any of many values of one path. */
export interface PointsAccess {
  readonly kind: 'points';
  readonly pathId: Buffer;
  /** The distinct encoded values, keyed by their bytes as a latin1 string. */
  readonly values: Pick<SpreadMap<Buffer>, 'size' | 'has' | 'values'>;
  /** Spans from the least value to the greatest. */
  readonly range: { readonly from: Buffer; readonly to: Buffer };
  readonly isExact: boolean;
}

/**
 * The items whose value at a path satisfies a predicate. `narrowed` assumes that the path is not in an array.
 */
export interface FilterAccess {
  readonly kind: 'filter';
  readonly pathId: Buffer;
  readonly range: { readonly from: Buffer; readonly to: Buffer };
  /** Tests one index value. Returns undefined if the item itself must be tested. */
  readonly holds: (value: IndexedValue) => boolean | undefined;
  /** If set, the condition holds only for values that start with one of these. */
  readonly spellings?: Spellings | undefined;
  /** Exact only if `holds` decides every value, which gathering finds out. */
  readonly isExact: boolean;
}

/** All items but those with a value in a range, at a path that is not below an array. */
export interface ExceptAccess {
  readonly kind: 'except';
  readonly pathId: Buffer;
  readonly range: { readonly from: Buffer; readonly to: Buffer };
  readonly isExact: boolean;
}

/** More equality terms than this on one path are combined into a `PointsAccess`. */
export const POINTS_MIN = 16;

/** Collects the distinct encoded values of a `PointsAccess`. */
export class PointValues {
  readonly #values = new SpreadMap<Buffer>();
  // Strings compare at a fraction of the cost of buffers.
  #first: string | undefined;
  #last = '';

  get isEmpty(): boolean {
    return this.#values.size === 0;
  }

  add(value: Buffer): void {
    const text = value.toString('latin1');
    if (this.#first === undefined || text < this.#first) this.#first = text;
    if (text > this.#last) this.#last = text;
    this.#values.set(text, value);
  }

  /** The access for these values at a path. At least one value must have been added. */
  at(pathId: Buffer, isExact: boolean): PointsAccess {
    const [from, last] = [this.#values.get(this.#first ?? ''), this.#values.get(this.#last)];
    assert(from !== undefined && last !== undefined, 'points have values');
    const range = { from, to: prefixEnd(last) ?? last };
    return { kind: 'points', pathId, values: this.#values, range, isExact };
  }
}

export const EVERYTHING: Access = { kind: 'everything', isExact: true };
/** No index helps: every item must be read and tested. */
export const UNKNOWN: Access = { kind: 'everything', isExact: false };
export const NOTHING: Access = { kind: 'nothing', isExact: true };

/** The numbers that all terms allow. */
export function intersection(terms: readonly Access[]): Access {
  const restricting: Access[] = [];
  let isExact = true;
  // Plain loops: this runs for every execution, and closures took twice as long.
  for (const term of terms) {
    if (term.kind === 'nothing') return NOTHING;
    isExact &&= term.isExact;
    if (term.kind === 'and') for (const one of term.terms) restricting.push(one);
    else if (term.kind !== 'everything') restricting.push(term);
  }
  const [only] = restricting;
  if (only === undefined) return isExact ? EVERYTHING : UNKNOWN;
  if (restricting.length === 1)
    return only.isExact === isExact ? only : ({ ...only, isExact: false } as Access);
  return { kind: 'and', terms: restricting, isExact };
}

/**
 * The access without its terms that find undefined or null values. An index that still lists a removed value
 * would miss that item.
 */
export function withoutAbsence(access: Access): Access {
  if ('terms' in access) {
    const terms = access.terms.map(withoutAbsence);
    return access.kind === 'and' ? intersection(terms) : union(terms);
  }
  if (!('range' in access)) return access;
  return access.kind === 'except' || access.range.from.compare(typeRange('null').to) < 0 ? UNKNOWN : access;
}

/** The terms processed between two yields. */
const TERMS_PER_STEP = 512;

/** A union of many terms, in which the equalities on each path are combined. */
function* gatherSteps(terms: readonly Access[], isExact: boolean): Steps<Access> {
  const byPath = new Map<string, { readonly pathId: Buffer; readonly points: ScanAccess[] }>();
  const rest: Access[] = [];
  const counter = new StepCounter(TERMS_PER_STEP);
  for (const term of terms) {
    counter.add();
    if (counter.isDue()) yield;
    if (term.kind !== 'scan' || !term.isPoint) {
      rest.push(term);
      continue;
    }
    const path = term.pathId.toString('latin1');
    const known = byPath.get(path);
    if (known === undefined) byPath.set(path, { pathId: term.pathId, points: [term] });
    else known.points.push(term);
  }
  for (const { pathId, points } of byPath.values()) {
    if (points.length <= POINTS_MIN) {
      rest.push(...points);
      continue;
    }
    const values = new PointValues();
    let areExact = true;
    for (const point of points) {
      values.add(point.range.from);
      areExact &&= point.isExact;
      counter.add();
      if (counter.isDue()) yield;
    }
    rest.push(values.at(pathId, areExact));
  }
  const [only] = rest;
  if (only === undefined || rest.length > 1) return { kind: 'or', terms: rest, isExact };
  return only.isExact === isExact ? only : ({ ...only, isExact } as Access);
}

/** The numbers that any term allows. */
export function union(terms: readonly Access[]): Access {
  return finish(unionSteps(terms));
}

/** Like `union`, but yields between steps. */
export function* unionSteps(terms: readonly Access[]): Steps<Access> {
  // An inexact union may consist of exact terms, so take `isExact` from each term before flattening it.
  let isExact = true;
  let isUnknown = false;
  const possible: Access[] = [];
  for (const term of terms) {
    isExact &&= term.isExact;
    if (term.kind === 'everything') {
      if (term.isExact) return EVERYTHING;
      isUnknown = true;
    } else if (term.kind === 'or') for (const one of term.terms) possible.push(one);
    else if (term.kind !== 'nothing') possible.push(term);
  }
  if (isUnknown) return UNKNOWN;
  const [only] = possible;
  if (only === undefined) return NOTHING;
  if (possible.length > POINTS_MIN) return yield* gatherSteps(possible, isExact);
  if (possible.length > 1) return { kind: 'or', terms: possible, isExact };
  return only.isExact === isExact ? only : ({ ...only, isExact } as Access);
}
