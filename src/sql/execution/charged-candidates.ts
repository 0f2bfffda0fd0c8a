/**
 * Counts the items that a page would have to test, given what some indexes say of its filter. It uses exact
 * counts and no statistics, so equal data gives an equal result.
 *
 * A query in one page pays for all its candidates. Any other page pays for the share of them that lies
 * between its start and its end, on the assumption that they are spread evenly.
 */
import { allRange, encodeIndexValue } from '../../index/index.ts';
import {
  type Access,
  gatherCandidates,
  type ItemNumber,
  indexedPath,
  intersection,
  memberOf,
  type NumberCursor,
  PostingMeter,
  type SourceItem,
  type Value,
} from '../../scan/index.ts';
import type { CompiledQuery } from '../binder/compiled-query.ts';
import { decodeContinuation } from './continuation.ts';
import type { ExecuteOptions, QueryPage } from './execute-options.ts';
import { parseItem } from './item-reader.ts';

const UNLIMITED = Number.POSITIVE_INFINITY;
/** A term narrows the candidates only if it has at most this many times the entries of the narrowest. */
const WIDER_MAX = 16;
/** Terms are intersected if the narrowest has at most this many entries: for one page, or each of many. */
const INTERSECTED_MAX = { once: 100_000, repeatedly: 2048 };
/** The items between the ends of a page are counted up to here, and extrapolated beyond. */
const PASSED_MAX = 4096;
const CHUNK = 512;
const SAMPLE_SIZE = 4;

interface Asked {
  readonly compiled: CompiledQuery;
  readonly options: ExecuteOptions;
  readonly access: Access;
  /** Undefined to count for the whole query. */
  readonly page: QueryPage | undefined;
}

export async function chargedCandidates(asked: Asked): Promise<number> {
  const { options, access, page } = asked;
  const terms = termsOf(access);
  const isOnce = page === undefined || (page.continuation ?? options.continuation) === undefined;
  if (terms.length === 0 && page !== undefined && asked.compiled.order.length === 0)
    return countPassed(options, page);
  const sizes: number[] = [];
  for (const term of terms) sizes.push(await entriesOf(options, term));
  const narrowest = sizes.reduce((a, b) => Math.min(a, b), UNLIMITED);
  const inScope = await countInScope(options, WIDER_MAX * narrowest + 1);
  let count = Math.min(narrowest, inScope);
  const used = terms.filter((_, at) => (sizes[at] as number) <= WIDER_MAX * count);
  const epkRange = inScope <= WIDER_MAX * count ? options.epkRange : undefined;
  const isCounted =
    used.length + Number(epkRange !== undefined) <= 1 && used.every(({ kind }) => kind === 'scan');
  if (!isCounted && count <= INTERSECTED_MAX[isOnce ? 'once' : 'repeatedly'])
    count = Math.min(count, await countGathered(options, intersection(used), epkRange));
  return count === 0 ? 0 : count * (await shareOf(asked));
}

/** The first few candidates. Where there are too many to gather, the first items stand in for them. */
export async function sampleCandidates({ options, access, page }: Asked): Promise<SourceItem[]> {
  const sizeMax = INTERSECTED_MAX[page === undefined ? 'once' : 'repeatedly'];
  const narrow: Access[] = [];
  for (const term of termsOf(access)) if ((await entriesOf(options, term)) <= sizeMax) narrow.push(term);
  let numbers = narrow.length > 0 ? await gather(options, intersection(narrow), options.epkRange) : undefined;
  if (numbers === undefined) {
    const cursor = numbersAfter(options, -1);
    numbers = Float64Array.from(await cursor.next(SAMPLE_SIZE).finally(() => cursor.close()));
  }
  const items = await options.source.load([...numbers.subarray(0, SAMPLE_SIZE)]);
  return items.filter((item) => item !== undefined);
}

/** Whether the access tests each value of some index, as `CONTAINS` does. */
export function testsValues(access: Access): boolean {
  if ('terms' in access) return access.terms.some(testsValues);
  return access.kind === 'filter' && access.spellings === undefined;
}

/**
 * The index entries that such an access tests: at most one for each item that another term allows. Azure
 * tests them all for the first page, unless it reads them in the query's order.
 */
export async function testedValues(asked: Asked): Promise<number> {
  const { compiled, options, access } = asked;
  const isInOrder = compiled.order.length > 0;
  if (!isInOrder && options.continuation !== undefined) return 0;
  let count = UNLIMITED;
  for (const term of termsOf(access)) count = Math.min(count, await entriesOf(options, term));
  return (await countInScope(options, count)) * (isInOrder ? await shareOf(asked) : 1);
}

function termsOf(access: Access): readonly Access[] {
  if (access.kind === 'everything') return [];
  return access.kind === 'and' ? access.terms : [access];
}

/** An upper bound of the items that the access finds. */
async function entriesOf(options: ExecuteOptions, access: Access): Promise<number> {
  const { source, pause } = options;
  await pause?.();
  if (access.kind === 'nothing') return 0;
  if (access.kind === 'everything' || access.kind === 'except') return source.count();
  if (access.kind === 'points' || (access.kind === 'filter' && access.spellings !== undefined))
    return countGathered(options, access, undefined);
  if (!('terms' in access)) return source.count({ pathId: access.pathId, range: access.range });
  const counts: number[] = [];
  for (const term of access.terms) counts.push(await entriesOf(options, term));
  return counts.reduce((a, b) => (access.kind === 'and' ? Math.min(a, b) : a + b));
}

async function countGathered(
  options: ExecuteOptions,
  access: Access,
  epkRange: ExecuteOptions['epkRange'],
): Promise<number> {
  return (await gather(options, access, epkRange))?.length ?? UNLIMITED;
}

async function gather(
  { source, pause }: ExecuteOptions,
  access: Access,
  epkRange: ExecuteOptions['epkRange'],
): Promise<Float64Array | undefined> {
  const meter = new PostingMeter(pause && { turn: pause });
  const limit = WIDER_MAX * INTERSECTED_MAX.once;
  const scope = { source, access, epkRange, after: -1, meter, postingsPerLoad: limit };
  return (await gatherCandidates(scope, limit))?.numbers;
}

/** The items in the request's key range, or `limit` if there are more. */
export async function countInScope(options: ExecuteOptions, limit: number): Promise<number> {
  if (options.epkRange === undefined) return Math.min(limit, await options.source.count());
  const cursor = numbersAfter(options, -1);
  try {
    for (let count = 0; ; await options.pause?.()) {
      const { length } = await cursor.next(Math.min(CHUNK, limit + 1));
      count += length;
      if (length < CHUNK || count >= limit) return Math.min(count, limit);
    }
  } finally {
    await cursor.close();
  }
}

function numbersAfter({ source, epkRange }: ExecuteOptions, after: ItemNumber): NumberCursor {
  return source.scanNumbers({ isBare: true, ...(epkRange && { epkRange }), ...(after >= 0 && { after }) });
}

/** The part of the query's order that the page covers, from 0 to 1. */
async function shareOf(asked: Asked): Promise<number> {
  const { compiled, options, page } = asked;
  if (page === undefined || (options.continuation === undefined && reachesEnd(page))) return 1;
  if (compiled.order.length > 0) return sortedShare(asked, page);
  return (await countPassed(options, page)) / Math.max(1, await countInScope(options, UNLIMITED));
}

export function reachesEnd({ continuation, matches }: QueryPage): boolean {
  return continuation === undefined && !matches?.isLimited;
}

/** The items, matching or not, from the start of an unsorted page to its end. */
async function countPassed(options: ExecuteOptions, page: QueryPage): Promise<number> {
  const after = options.continuation === undefined ? -1 : decodeContinuation(options.continuation).after;
  if (reachesEnd(page)) return countBetween(options, after, UNLIMITED);
  const { continuation, matches } = page;
  const last =
    matches?.isLimited || !continuation ? matches?.last?.number : decodeContinuation(continuation).after;
  return countBetween(options, after, last ?? after);
}

async function countBetween(options: ExecuteOptions, after: ItemNumber, last: number): Promise<number> {
  if (after < 0 && last === UNLIMITED) return countInScope(options, UNLIMITED);
  const cursor = numbersAfter(options, after);
  const passed: ItemNumber[] = [];
  try {
    while (passed.length < PASSED_MAX) {
      const numbers = (await cursor.next(CHUNK)).filter((number) => number <= last);
      passed.push(...numbers);
      if (numbers.length < CHUNK) return passed.length;
    }
  } finally {
    await cursor.close();
  }
  if (last === UNLIMITED) {
    const before = await countBetween(options, -1, after);
    return Math.max(PASSED_MAX, (await countInScope(options, UNLIMITED)) - before);
  }
  const [first, reached] = [passed[0] as ItemNumber, passed.at(-1) as ItemNumber];
  return countInScope(options, Math.round((PASSED_MAX * (last - first)) / (reached - first)));
}

/** By the index of the first sort key. Without one, the first page has to sort all candidates. */
async function sortedShare({ compiled, options, access }: Asked, page: QueryPage): Promise<number> {
  const { source, indexer, continuation } = options;
  const { path, isDescending, isComputed } = compiled.order[0] ?? {};
  if (!path?.every((step) => typeof step === 'string') || isComputed || !indexer.coverage(path).indexed)
    return Number(continuation === undefined);
  const pathId = indexedPath(path).id;
  const own = termsOf(access).find((term) => term.kind === 'scan' && term.pathId.equals(pathId));
  const range = own?.kind === 'scan' ? own.range : allRange();
  const total = Math.max(1, await source.count({ pathId, range }));
  const keyOf = (item: SourceItem | undefined) =>
    item && encodeIndexValue(path.reduce<Value>((value, name) => memberOf(value, name), parseItem(item)));
  const shareBefore = async (to: Buffer | undefined) => {
    if (to === undefined) return 0;
    const below = to.compare(range.from) <= 0 ? 0 : await source.count({ pathId, range: { ...range, to } });
    return isDescending ? 1 - below / total : below / total;
  };
  const { first, last } = page.matches ?? {};
  // The position of a sort by several keys is no value of the first key's index.
  const keyAt = (token: string | undefined, item: SourceItem | undefined) =>
    token !== undefined && compiled.order.length === 1 ? decodeContinuation(token).order?.value : keyOf(item);
  const start = continuation && keyAt(continuation, first);
  if (continuation !== undefined && !start) return 0;
  const end = reachesEnd(page) ? 1 : await shareBefore(keyAt(page.continuation, last));
  return Math.max(0, end - (await shareBefore(start || undefined)));
}
