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
import type { Operation } from '../operation.ts';
import type { Batches } from '../pipeline/index.ts';
import type { Reshape } from '../projection/index.ts';
import { hasBsonOrder } from './index-order.ts';
import { openIndexScan, pagesBackwards, type Wanted } from './index-scan.ts';
import { type Sorting, sortedByIndex, sortInMemory, sortMatches, sortRuns } from './index-sort.ts';
import { LazyBatches } from './light-batches.ts';
import { nearestFirst } from './nearest-first.ts';
import { firstEntryOf } from './planning/hinted-range.ts';
import type { Query } from './query.ts';

/** What the caller does not read of the results. */
type Use = Pick<Wanted, 'fields' | 'skip' | 'edgeOfEach' | 'expected'>;

/**
 * The query's documents in order. Only the first `limit` are guaranteed, so the caller must stop there.
 */
export function ordered(query: Query, sort: Doc | undefined, limit?: number, use: Use = {}): Batches {
  const { hint, context } = query.options;
  if (sort !== undefined && sort.size > 0 && !(sort.has('$natural') && sort.size === 1)) {
    compileSort(sort, context);
    return new LazyBatches(() => bySort(query, wantedOf(sort, limit, use)));
  }
  if (query.matcher.near !== undefined)
    return nearestFirst(query, query.matcher.near, limit, limit ?? use.expected);
  const natural = sort?.get('$natural') ?? (isDoc(hint) ? hint.get('$natural') : undefined);
  const { options, indexes = [] } = query.collection ?? {};
  // The natural order of a clustered collection is that of `_id`.
  const isScanned = hint === undefined && (query.options.filter.size === 0 || indexes.length === 1);
  if (options?.has('clusteredIndex') && (natural !== undefined || isScanned))
    return ordered(query, doc({ _id: isDescending(natural) ? -1 : 1 }), limit, use);
  if (natural === undefined) return new LazyBatches(() => byPlan(query, wantedOf(undefined, limit, use)));
  if (!isDescending(natural)) return query.streamed(query.byPaths(limit));
  if (query.collection && query.plan?.key === undefined)
    return query.streamed(query.documentsOf(pagesBackwards(query, limit)));
  return reversed(query, query.byPaths(), limit);
}

function wantedOf<Sort extends Doc | undefined>(
  sort: Sort,
  limit: number | undefined,
  { fields, skip, edgeOfEach, expected }: Use,
): Wanted & { readonly sort: Sort } {
  const read = fields && sort ? [...fields, ...sort.keys()] : fields;
  return { sort, limit, stopsAtLimit: true, fields: read, skip, edgeOfEach, expected };
}

function reversed(query: Query, input: Batches, limit?: number): Batches {
  let position = 0;
  return byRank(query, input, () => position--, limit);
}

/**
 * The documents in the plan's own order. A hinted index determines the order even while it is being built.
 */
async function byPlan(query: Query, wanted: Wanted): Promise<Batches> {
  const { limit } = wanted;
  const scan = await openIndexScan(query, wanted);
  if (scan !== undefined) return query.streamed(query.resultsOf(scan));
  const { hinted, within, key } = query.plan ?? {};
  if (hinted === undefined || key !== undefined) return query.streamed(query.byPaths(limit));
  // Wrap the rank in a Regex: unlike a string, it compares by its bytes under every collation.
  const rankOf = (document: Doc) =>
    new Regex(Buffer.from(firstEntryOf(document, hinted, within) ?? '', 'latin1').toString('hex'));
  return byRank(query, query.byPaths(), rankOf, limit);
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

async function bySort(query: Query, wanted: Sorting): Promise<Batches> {
  const { plan, options, stats } = query;
  const { sort, limit } = wanted;
  const scan = await openIndexScan(query, wanted);
  const [field = ''] = sort.keys();
  const direction = sort.get(field);
  const isEligible = isNumeric(direction) && !plan?.key && !options.context.collation;
  if (isEligible) {
    stats.sortField = field;
    stats.sortLimit = limit;
  }
  if (scan?.isReversed) return reversed(query, query.resultsOf(scan));
  if (scan !== undefined) return sortedByIndex(query, scan, wanted);
  const index =
    isEligible && plan ? [...plan.used, ...plan.pathIndexes].find((one) => covers(one, field)) : undefined;
  const paths = index && fieldPaths(field);
  if (!index || !paths || !(await hasBsonOrder(query, paths))) return sortMatches(query, wanted);
  if (!plan?.used.includes(index)) plan?.used.push(index);
  const order = [{ path: paths.direct, isDescending: isDescending(direction) }];
  const filter = plan?.filterWithoutArrays(field, paths);
  const parts = field.split('.');
  const indexedValue = (document: Doc) => jsonOf(valueAtPath(document, parts) ?? null);
  // Ties in the index may differ in later sort fields, or in digits that the item's number lacks.
  return sortRuns(query, query.byPaths(limit && limit + 1, { order, filter }), wanted, indexedValue);
}

/** Applies the projection of a `find`, if it has one. */
export function projected(input: Batches, { evaluator }: Operation, project: Reshape | undefined): Batches {
  return project === undefined ? input : mapped(input, (batch) => evaluator.map(project, batch));
}

async function* mapped(input: Batches, change: (batch: Doc[]) => Promise<Doc[]>): Batches {
  for await (const batch of input) yield await change(batch);
}
