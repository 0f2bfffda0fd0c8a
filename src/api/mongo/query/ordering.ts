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
import { firstEntryOf } from './hinted-range.ts';
import { hasBsonOrder } from './index-order.ts';
import { openIndexScan, pagesBackwards, type Wanted } from './index-scan.ts';
import { sortedByIndex, sortInMemory, sortMatches, sortRuns } from './index-sort.ts';
import { nearestFirst } from './nearest-first.ts';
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
    return bySort(query, sort, limit, { ...use, fields: use.fields && [...use.fields, ...sort.keys()] });
  }
  if (query.matcher.near !== undefined)
    return nearestFirst(query, query.matcher.near, limit, limit ?? use.expected);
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
  return reversed(query, query.byPaths(), limit);
}

function reversed(query: Query, input: Batches, limit?: number): Batches {
  let position = 0;
  return byRank(query, input, () => position--, limit);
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
  if (isEligible) Object.assign(query.stats, { sortField: field, sortLimit: limit });
  if (scan?.isReversed) return yield* reversed(query, query.resultsOf(scan));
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

export async function* sliced(input: Batches, skip: number, limit = Infinity): Batches {
  let position = 0;
  for await (const batch of input) {
    yield batch.slice(Math.max(0, skip - position), skip + limit - position);
    position += batch.length;
    if (position >= skip + limit) return;
  }
}

/** Applies the projection of a `find`, if it has one. */
export function projected(input: Batches, { evaluator }: Operation, project: Reshape | undefined): Batches {
  return project === undefined ? input : mapped(input, (batch) => evaluator.map(project, batch));
}

async function* mapped(input: Batches, change: (batch: Doc[]) => Promise<Doc[]>): Batches {
  for await (const batch of input) yield await change(batch);
}
