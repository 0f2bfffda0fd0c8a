/** Orders a query's documents: by an index where its order equals BSON order, else by sorting. */
import type { Filter } from '../../../resource/index.ts';
import {
  type Doc,
  doc,
  isDoc,
  isNumeric,
  jsonOf,
  type MaybeValue,
  MongoError,
  Regex,
  toNumber,
  valueAtPath,
} from '../bson/index.ts';
import { fieldPaths } from '../catalog/field-paths.ts';
import { covers } from '../catalog/index-definition.ts';
import { compileSort } from '../match/index.ts';
import type { Batches } from '../pipeline/index.ts';
import { firstEntryOf } from './hinted-range.ts';
import { hasBsonOrder } from './index-order.ts';
import { openIndexScan, pagesBackwards, type Wanted } from './index-scan.ts';
import { sortedByIndex, sortInMemory, sortMatches, sortRuns } from './index-sort.ts';
import { allOf } from './lowering.ts';
import type { Query } from './query.ts';
import { lowerCircle, RADIUS_METERS_MAX } from './search-lowering.ts';

const FIRST_RING_METERS = 500;
const RING_GROWTH = 8;

/** What the caller does not read of the results. */
type Use = Pick<Wanted, 'fields' | 'skip' | 'firstOfEach'>;

/**
 * The query's documents in order. Only the first `limit` are guaranteed, so the caller must stop there.
 */
export function ordered(query: Query, sort: Doc | undefined, limit?: number, use: Use = {}): Batches {
  const { hint, context } = query.options;
  if (sort !== undefined && sort.size > 0 && !(sort.has('$natural') && sort.size === 1)) {
    compileSort(sort, context);
    return bySort(query, sort, limit, { ...use, fields: use.fields && [...use.fields, ...sort.keys()] });
  }
  if (query.matcher.near !== undefined) return byDistance(query, query.matcher.near, limit);
  const natural = sort?.get('$natural') ?? (isDoc(hint) ? hint.get('$natural') : undefined);
  const { options, indexes = [] } = query.collection ?? {};
  // The natural order of a clustered collection is that of `_id`.
  const isScanned = hint === undefined && (query.options.filter.size === 0 || indexes.length === 1);
  if (options?.has('clusteredIndex') && (natural !== undefined || isScanned))
    return ordered(query, doc({ _id: isDescending(natural) ? -1 : 1 }), limit, use);
  if (natural === undefined) return byPlan(query, limit, use);
  if (!isDescending(natural)) return query.byPaths(limit);
  if (query.collection && query.plan?.key === undefined)
    return query.documentsOf(pagesBackwards(query, limit));
  let position = 0;
  return byRank(query, query.byPaths(), () => position--, limit);
}

/**
 * The documents in the plan's own order. A hinted index determines the order even while it is being built.
 */
async function* byPlan(query: Query, limit: number | undefined, use: Use): Batches {
  const scan = await openIndexScan(query, { ...use, limit });
  if (scan !== undefined) return yield* query.resultsOf(scan);
  const { hinted, within, key } = query.plan ?? {};
  if (hinted === undefined || key !== undefined) return yield* query.byPaths(limit);
  // Wrap the rank in a Regex: unlike a string, it compares by its bytes under every collation.
  const rankOf = (document: Doc) =>
    new Regex(Buffer.from(firstEntryOf(document, hinted, within) ?? '', 'latin1').toString('hex'));
  yield* byRank(query, query.byPaths(), rankOf, limit);
}

function isDescending(direction: MaybeValue): boolean {
  if (direction === undefined) return false;
  if (isNumeric(direction)) return toNumber(direction) < 0;
  throw new MongoError('BadValue', '$natural must be 1 or -1');
}

/** Sorts by a computed rank, and drops the documents that have none. */
async function* byRank(
  query: Query,
  input: Batches,
  rankOf: (document: Doc) => MaybeValue,
  limit?: number,
): Batches {
  async function* ranked(): Batches {
    for await (const batch of input)
      yield batch
        .map((document) => doc({ rank: rankOf(document), document }))
        .filter((pair) => pair.has('rank'));
  }
  for await (const batch of sortInMemory(query, ranked(), doc({ rank: 1 }), limit))
    yield batch.map((pair) => pair.get('document') as Doc);
}

/** Searches in growing rings, so that the nearest few cost the same in a collection of any size. */
async function* byDistance(
  query: Query,
  measure: { distance(document: Doc): number },
  limit?: number,
): Batches {
  const { near, filter } = query.plan ?? {};
  for (let inner = -1, meters = FIRST_RING_METERS; ; inner = meters, meters *= RING_GROWTH) {
    const isLast = near === undefined || meters >= Math.min(near.circle.meters, RADIUS_METERS_MAX);
    const scan = isLast
      ? {}
      : { filter: narrowed(filter, lowerCircle(near.paths, { ...near.circle, meters })) };
    const inRing = (document: Doc) => {
      const distance = measure.distance(document);
      return distance > inner && (isLast || distance <= meters) ? distance : undefined;
    };
    yield* byRank(query, query.byPaths(undefined, scan), inRing, limit);
    if (isLast) return;
  }
}

function narrowed(filter: Filter | undefined, condition: Filter): Filter {
  return filter === undefined ? condition : allOf([filter, condition]);
}

async function* bySort(query: Query, sort: Doc, limit: number | undefined, use: Use): Batches {
  const { plan, options } = query;
  const wanted = { ...use, sort, limit };
  const scan = await openIndexScan(query, wanted);
  const [field = ''] = sort.keys();
  const direction = sort.get(field);
  const isEligible = isNumeric(direction) && !plan?.key && !options.context.collation;
  const index =
    isEligible && plan ? [...plan.used, ...plan.pathIndexes].find((one) => covers(one, field)) : undefined;
  const paths = index && fieldPaths(field);
  if (isEligible) query.stats.sortField = field;
  if (scan !== undefined) return yield* sortedByIndex(query, scan, wanted);
  if (!index || !paths || !(await hasBsonOrder(query, paths))) return yield* sortMatches(query, wanted);
  if (!plan?.used.includes(index)) plan?.used.push(index);
  const order = [{ path: paths.direct, isDescending: isDescending(direction) }];
  const filter = plan?.filterWithoutArrays(field, paths);
  const parts = field.split('.');
  const indexedValue = (document: Doc) => jsonOf(valueAtPath(document, parts) ?? null);
  // Ties in the index may differ in later sort fields, or in digits that the item's number lacks.
  yield* sortRuns(query, query.byPaths(limit && limit + 1, { order, filter }), wanted, indexedValue);
}

/** Applies `skip` and `limit`, then `transform`. */
export async function* sliced(
  input: Batches,
  skip: number,
  limit = Infinity,
  transform?: (document: Doc) => Doc,
): Batches {
  let position = 0;
  for await (const batch of input) {
    const kept = batch.slice(Math.max(0, skip - position), skip + limit - position);
    yield transform === undefined ? kept : kept.map((document) => transform(document));
    position += batch.length;
    if (position >= skip + limit) return;
  }
}
