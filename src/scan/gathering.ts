/**
 * *Gathering* runs an access path (a tree of index lookups) to its end, and returns the item numbers as a
 * sorted list.
 *
 * That pays only if it reads less than the items would cost, so every function here takes a limit in
 * *postings* (index entries), and returns undefined or false beyond it. The caller then scans items instead.
 *
 * The terms of an AND, and the request's partition key range, are *restrictions*. They are read from the
 * smallest estimate up, and one that is too expensive is left out. So the result may be a superset: `isExact`
 * says that all its items satisfy the condition, and `isConfined` that all lie in the key range.
 */
import { prefixEnd } from '../base/index.ts';
import { decodeValues, type ValueBlock } from '../index/index.ts';
import type { EpkRange } from '../resource/index.ts';
import type { Access, ExceptAccess, FilterAccess, PointsAccess, ScanAccess } from './access.ts';
import { intersectSorted, sortDistinct } from './number-stream.ts';
import { type PostingMeter, postingsOfScans } from './posting-meter.ts';
import type { Estimate, IndexScope, ItemNumber, QuerySource } from './source.ts';
import { filteredRanges } from './spelled-ranges.ts';
import { valueBlocks } from './value-blocks.ts';

/** The request for which candidates are chosen. */
export interface CandidateScope {
  readonly source: QuerySource;
  readonly access: Access;
  /** Restricts the candidates to this range of effective partition keys. */
  readonly epkRange: EpkRange | undefined;
  /** Restricts the candidates to numbers above this one; -1 for all. */
  readonly after: ItemNumber;
  readonly meter: PostingMeter;
  /** Set if many numbers will be skipped, so that their items should not be prefetched. */
  readonly isBare?: boolean;
  /** Set if gathering may be abandoned when time is short; the caller then scans items in order. */
  readonly isOptional?: boolean;
  /** Set if the caller tests each item against `epkRange`, so that no candidate need be confined to it. */
  readonly testsKeys?: boolean;
  /** Set if all matching items will be read, not just the first ones. */
  readonly isWhole?: boolean;
  /** The number of postings worth reading to avoid loading one item. */
  readonly postingsPerLoad?: number;
  /** The limit on entries whose values are tested one by one; see `VALUES_PER_LOAD`. */
  readonly valuesMax?: number;
  /** The limit on postings read to find the items that lack one (an `except` access). */
  readonly passedMax?: number;
}

/** The limit on postings read to choose the vectors to compare. */
export const GATHER_MAX = 20_000;
/** Loading and filtering an item costs about as much as this many postings. */
const POSTINGS_LIKE_LOAD = 40;
/** The default of `postingsPerLoad`. It is below an item's cost, since the reading may not save the load. */
const POSTINGS_PER_LOAD = 16;
/** The minimum gathering limit, once a sample of loaded items had few matches. */
const GATHER_SOON_MAX = 50_000;
/** Testing this many consecutive index values costs as much as loading one item. */
export const VALUES_PER_LOAD = 16;
/** The limit on the item numbers that an `except` access holds in order to exclude them. */
const EXCEPTED_MAX = 2_500_000;
const GATHER_CHUNK = 1_024;
/** The terms of an AND that are considered. The others are tested on the items. */
const RESTRICTIONS_MAX = 64;
/** The values that a condition of typical cost tests in one step. */
const VALUES_PER_STEP = 64;
const NUMBER_BYTES = 8;

/** How many values cost as much as one item, given that an expensive condition slows both. */
export function valuesPerLoad({ weight }: Pick<PostingMeter, 'weight'>): number {
  return weight / (1 / VALUES_PER_LOAD + weight - 1);
}

/** The gathering limit, in postings, after this many items were loaded with few matches. */
export function gatherMax(loadedInVain: number): number {
  return Math.max(GATHER_SOON_MAX, loadedInVain * POSTINGS_LIKE_LOAD);
}

type Restriction = (
  | { readonly kind: 'access'; readonly access: Access }
  | { readonly kind: 'epk'; readonly epkRange: EpkRange }
) & { readonly size: Estimate };

export interface Gathered {
  readonly numbers: Float64Array;
  readonly isExact: boolean;
  readonly isConfined: boolean;
}

/**
 * The candidates as a sorted list; undefined if no term has at most `limit` postings, or time is short. Terms
 * are read in order of their estimated size. A later term is read only if that costs less than loading the
 * items of the smallest result so far. Rejects with DatabaseError `BadRequest` if the candidates exceed the
 * query's memory.
 */
export async function gatherCandidates(scope: CandidateScope, limit: number): Promise<Gathered | undefined> {
  const { memory } = scope.meter;
  const before = memory?.used ?? 0;
  let kept = 0;
  try {
    const gathered = await gatherRestrictions(scope, limit);
    kept = (gathered?.numbers.length ?? 0) * NUMBER_BYTES;
    return gathered;
  } finally {
    // Release the memory of the intermediate lists.
    memory?.release(Math.max(0, memory.used - before - kept));
  }
}

async function gatherRestrictions(scope: CandidateScope, limit: number): Promise<Gathered | undefined> {
  const restrictions = await restrictionsOf(scope);
  const results = new Map<Restriction, Gathered>();
  const worth = scope.postingsPerLoad ?? POSTINGS_PER_LOAD;
  let least = Number.POSITIVE_INFINITY;
  for (const restriction of restrictions) {
    // Once one term is known, another can save at most the loading of that term's items.
    const affordable = Math.min(limit, least * worth);
    if (affordable < 1 || restriction.size.atLeast > affordable) continue;
    const found = await scope.meter.attempt(() =>
      restriction.kind === 'epk'
        ? gatherKeys(scope, restriction.epkRange, affordable)
        : gatherAccess(within(scope, least * worth), restriction.access, affordable),
    );
    if (found === undefined) continue;
    results.set(restriction, found);
    least = Math.min(least, found.numbers.length);
  }
  return results.size === 0 ? undefined : await combine(scope, restrictions, results);
}

function within(scope: CandidateScope, passedMax: number): CandidateScope {
  if (passedMax >= (scope.passedMax ?? Number.POSITIVE_INFINITY)) return scope;
  return { ...scope, passedMax };
}

/** The terms and the key range, with their estimated sizes, smallest first. */
async function restrictionsOf({ access, epkRange, source, meter }: CandidateScope): Promise<Restriction[]> {
  await meter.began();
  let terms = (access.kind === 'and' ? access.terms : [access]).filter((term) => term.kind !== 'everything');
  if (terms.length > RESTRICTIONS_MAX) {
    terms = terms.sort((a, b) => KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind)).slice(0, RESTRICTIONS_MAX);
  }
  const restrictions: Restriction[] = [];
  for (const term of terms) {
    restrictions.push({ kind: 'access', access: term, size: estimateAccess(source, term) });
    await meter.worked(ESTIMATE_POSTINGS);
  }
  if (epkRange !== undefined) {
    restrictions.push({ kind: 'epk', epkRange, size: source.estimate({ epkRange }) });
  }
  return restrictions.sort((a, b) => a.size.atMost - b.size.atMost);
}

/** The kinds of access, from the most selective to the least. */
const KINDS: readonly Access['kind'][] = ['nothing', 'scan', 'points', 'and', 'or', 'filter', 'except'];
/** The cost of one estimate, in postings. */
const ESTIMATE_POSTINGS = 64;

/** A larger union is not estimated term by term, and a larger intersection only by its first terms. */
const ESTIMATED_TERMS_MAX = 64;

/** Lower and upper bounds on the number of items, or postings, that an access finds. */
export function estimateAccess(source: QuerySource, access: Access): Estimate {
  switch (access.kind) {
    case 'nothing':
      return { atLeast: 0, atMost: 0 };
    case 'everything':
      return source.estimate(undefined);
    case 'scan':
      return source.estimate(access);
    case 'filter':
      return { atLeast: 0, atMost: source.estimate(access).atMost };
    case 'points':
      // Estimating each value would take longer than reading a few.
      return { atLeast: 0, atMost: source.estimate(access).atMost };
    case 'except': {
      // The result may be small, but finding it takes a pass over all items.
      const { atLeast, atMost } = source.estimate(undefined);
      return { atLeast: Math.max(0, atLeast - source.estimate(access).atMost), atMost };
    }
    case 'and': {
      const sizes = access.terms.slice(0, ESTIMATED_TERMS_MAX).map((term) => estimateAccess(source, term));
      return { atLeast: 0, atMost: Math.min(...sizes.map((size) => size.atMost)) };
    }
    case 'or': {
      // Estimating thousands of terms would be slow.
      if (access.terms.length > ESTIMATED_TERMS_MAX) {
        return { atLeast: 0, atMost: source.estimate(undefined).atMost };
      }
      const sizes = access.terms.map((term) => estimateAccess(source, term));
      const sum = (bound: keyof Estimate) => sizes.reduce((total, size) => total + size[bound], 0);
      return { atLeast: sum('atLeast'), atMost: sum('atMost') };
    }
  }
}

async function combine(
  { access, epkRange, meter }: CandidateScope,
  restrictions: readonly Restriction[],
  results: ReadonlyMap<Restriction, Gathered>,
): Promise<Gathered> {
  let numbers: Float64Array | undefined;
  for (const result of results.values()) {
    numbers =
      numbers === undefined ? result.numbers : await intersectSorted(numbers, result.numbers, meter.turn);
  }
  const isConfined = restrictions.every((each) => each.kind !== 'epk' || results.has(each));
  // Terms beyond RESTRICTIONS_MAX are not among the restrictions, so count the terms of the access itself.
  const conditions = access.kind === 'and' ? access.terms.length : access.kind === 'everything' ? 0 : 1;
  const hasAll = results.size >= conditions + (epkRange !== undefined && isConfined ? 1 : 0);
  return {
    numbers: numbers ?? new Float64Array(0),
    isExact: access.isExact && hasAll && [...results.values()].every((result) => result.isExact),
    isConfined,
  };
}

/** The item numbers in a partition key range; undefined if there are more than `limit`, or time is short. */
async function gatherKeys(
  scope: CandidateScope,
  epkRange: EpkRange,
  limit: number,
): Promise<Gathered | undefined> {
  const { source, after, meter } = scope;
  const cursor = source.scanNumbers({ epkRange, ...(after < 0 ? {} : { after }) });
  try {
    const numbers: ItemNumber[] = [];
    for (;;) {
      const want = Math.min(GATHER_CHUNK, limit + 1 - numbers.length);
      const found = await cursor.next(want);
      for (const number of found) numbers.push(number);
      meter.memory?.take(found.length * NUMBER_BYTES);
      if (numbers.length > limit || isTooLate(scope)) return undefined;
      await meter.read(found.length);
      if (found.length < want) break;
    }
    return { numbers: new Float64Array(numbers), isExact: true, isConfined: true };
  } finally {
    await cursor.close();
  }
}

/** Numbers above `after` of any access; undefined when more than `limit` postings would have to be read. */
async function gatherAccess(
  scope: CandidateScope,
  access: Access,
  limit: number,
): Promise<Gathered | undefined> {
  switch (access.kind) {
    case 'nothing':
      return { numbers: new Float64Array(0), isExact: true, isConfined: true };
    case 'everything':
      return undefined;
    case 'scan': {
      const numbers: ItemNumber[] = [];
      if (!(await gatherScan(scope, access, numbers, limit))) return undefined;
      return {
        numbers: await sortDistinct(numbers, scope.meter.turn),
        isExact: access.isExact,
        isConfined: true,
      };
    }
    case 'points': {
      const numbers: ItemNumber[] = [];
      if (!(await gatherPoints(scope, access, numbers, limit))) return undefined;
      const sorted = await sortDistinct(numbers, scope.meter.turn);
      return { numbers: sorted, isExact: access.isExact, isConfined: true };
    }
    case 'filter':
      return gatherFiltered(scope, access, limit);
    case 'except':
      return gatherOthers(scope, access, limit);
    case 'and':
      return gatherCandidates({ ...scope, access, epkRange: undefined }, limit);
    case 'or': {
      const numbers: ItemNumber[] = [];
      let { isExact } = access;
      for (const term of access.terms) {
        const found = await gatherAccess(scope, term, limit - numbers.length);
        if (found === undefined) return undefined;
        for (const number of found.numbers) numbers.push(number);
        await scope.meter.worked(found.numbers.length);
        isExact &&= found.isExact;
      }
      return { numbers: await sortDistinct(numbers, scope.meter.turn), isExact, isConfined: true };
    }
  }
}

/** Whether an optional lookup has used up its time. */
export function isTooLate({ isOptional, meter }: Pick<CandidateScope, 'isOptional' | 'meter'>): boolean {
  return isOptional === true && meter.isLate;
}

/** Appends to `numbers`; false when there are more than `limit` postings, or time is short. */
async function gatherScan(
  scope: CandidateScope,
  { pathId, range, isPoint }: ScanAccess,
  numbers: ItemNumber[],
  limit: number,
): Promise<boolean> {
  const { source, after, meter } = scope;
  await meter.began();
  // Setting up a merge of blocks pays only for a range that spans whole blocks.
  if (!isPoint && source.estimate({ pathId, range }).atLeast > 0)
    return gatherRange(scope, { pathId, range }, numbers, limit);
  const seek = after >= 0 && isPoint ? { after: { value: range.from, number: after } } : {};
  const cursor = source.scanIndexNumbers({ pathId, range, ...seek });
  try {
    for (let read = 0; ;) {
      const want = Math.min(GATHER_CHUNK, limit - read + 1);
      const found = await cursor.next(want);
      read += found.length;
      await meter.read(found.length);
      if (read > limit || isTooLate(scope)) return false;
      for (const number of found) if (number > after) numbers.push(number);
      meter.memory?.take(found.length * NUMBER_BYTES);
      if (found.length < want) return true;
    }
  } finally {
    await cursor.close();
  }
}

async function gatherRange(
  scope: CandidateScope,
  range: IndexScope,
  numbers: ItemNumber[],
  limit: number,
): Promise<boolean> {
  let read = 0;
  for await (const block of valueBlocks(scope, range, limit + 1)) {
    read += block.numbers.length;
    if (read > limit || isTooLate(scope)) return false;
    keep(scope, block, 0, block.numberOffsets.length - 1, numbers);
  }
  return true;
}

/** Appends the wanted numbers of the values of a block from `from` up to, but excluding, `to`. */
function keep(
  { after, meter }: CandidateScope,
  block: ValueBlock,
  from: number,
  to: number,
  kept: ItemNumber[],
): void {
  const start = block.numberOffsets[from] as number;
  const end = block.numberOffsets[to] as number;
  for (let at = start; at < end; at++) {
    const number = block.numbers[at] as ItemNumber;
    if (number > after) kept.push(number);
  }
  meter.memory?.take((end - start) * NUMBER_BYTES);
}

/** Like `gatherScan` for many values. It seeks to each or scans their whole range, whichever costs less. */
async function gatherPoints(
  scope: CandidateScope,
  access: PointsAccess,
  numbers: ItemNumber[],
  limit: number,
): Promise<boolean> {
  if (scope.source.estimate(access).atMost > postingsOfScans(access.values.size)) {
    const { pathId, isExact } = access;
    for (const from of access.values.values()) {
      const range = { from, to: Buffer.from(prefixEnd(from) ?? from) };
      const point: ScanAccess = { kind: 'scan', pathId, range, isPoint: true, isBelowArray: false, isExact };
      const before = numbers.length;
      if (!(await gatherScan(scope, point, numbers, limit - before))) return false;
    }
    return true;
  }
  for await (const block of valueBlocks(scope, access)) {
    const { bytes, valueOffsets } = block;
    const text = bytes.toString('latin1');
    for (let at = 1; at < valueOffsets.length; at++)
      if (access.values.has(text.slice(valueOffsets[at - 1], valueOffsets[at])))
        keep(scope, block, at - 1, at, numbers);
    if (numbers.length > limit || isTooLate(scope)) return false;
  }
  return true;
}

/** The items whose value satisfies the predicate, and those whose value the index does not hold exactly. */
async function gatherFiltered(
  scope: CandidateScope,
  access: FilterAccess,
  limit: number,
): Promise<Gathered | undefined> {
  const { source, meter } = scope;
  let valuesLeft = scope.valuesMax ?? limit * valuesPerLoad(meter);
  if (access.spellings === undefined && source.estimate(access).atMost > valuesLeft) return undefined;
  await meter.began();
  const numbers: ItemNumber[] = [];
  let { isExact } = access;
  const step = Math.ceil(VALUES_PER_STEP / meter.weight);
  const testValues = (
    block: ValueBlock,
    values: ReturnType<typeof decodeValues>,
    from: number,
    to: number,
  ) => {
    for (let at = from; at < to; at++) {
      const value = values[at];
      const holds = typeof value === 'symbol' ? undefined : access.holds(value);
      if (holds === undefined) isExact = false;
      if (holds !== false) keep(scope, block, at, at + 1, numbers);
    }
  };
  for await (const found of filteredRanges(scope, access)) {
    // A seek that finds no matching spelling costs as much as loading an item.
    if (found === undefined) valuesLeft -= VALUES_PER_LOAD;
    else if ('range' in found) valuesLeft -= source.estimate(found).atLeast;
    if (valuesLeft < 0 || isTooLate(scope)) return undefined;
    if (found === undefined) continue;
    for await (const block of 'range' in found ? valueBlocks(scope, found) : [found]) {
      const values = decodeValues(block);
      for (let from = 0; from < values.length; from += step) {
        const to = Math.min(values.length, from + step);
        testValues(block, values, from, to);
        const waiting = meter.looked(to - from);
        if (waiting !== undefined) await waiting;
      }
      if (numbers.length > limit || isTooLate(scope)) return undefined;
    }
  }
  return { numbers: await sortDistinct(numbers, meter.turn), isExact, isConfined: true };
}

/** All items except those with a value in the range; undefined if there are more than `limit`. */
async function gatherOthers(
  scope: CandidateScope,
  access: ExceptAccess,
  limit: number,
): Promise<Gathered | undefined> {
  const { source, after, meter } = scope;
  const excepted = source.estimate(access).atMost;
  const passed = source.estimate(undefined).atMost + excepted;
  if (excepted > EXCEPTED_MAX || passed > (scope.passedMax ?? Number.POSITIVE_INFINITY)) return undefined;
  if (passed > limit * POSTINGS_LIKE_LOAD) {
    // The pass is long, so count first. It pays only for a few items, which a scan would be slow to find.
    const count = (await source.count()) - (await source.count(access));
    if (count > limit) return undefined;
  }
  const listed: ItemNumber[] = [];
  const range: ScanAccess = { ...access, kind: 'scan', isPoint: false, isBelowArray: false };
  if (!(await gatherScan(scope, range, listed, EXCEPTED_MAX))) return undefined;
  const known = await sortDistinct(listed, meter.turn);
  const numbers: ItemNumber[] = [];
  const cursor = source.scanNumbers({ isBare: true, ...(after < 0 ? {} : { after }) });
  try {
    for (let place = 0; ;) {
      const found = await cursor.next(GATHER_CHUNK);
      for (const number of found) {
        while ((known[place] as number) < number) place++;
        if (known[place] !== number) numbers.push(number);
      }
      await meter.read(found.length);
      if (numbers.length > limit || isTooLate(scope)) return undefined;
      if (found.length < GATHER_CHUNK) break;
    }
  } finally {
    await cursor.close();
  }
  meter.memory?.release(listed.length * NUMBER_BYTES);
  meter.memory?.take(numbers.length * NUMBER_BYTES);
  return { numbers: new Float64Array(numbers), isExact: access.isExact, isConfined: true };
}
