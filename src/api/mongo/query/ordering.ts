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
  toNumber,
  valueAtPath,
} from '../bson/index.ts';
import { fieldPaths } from '../catalog/field-paths.ts';
import { covers } from '../catalog/index-definition.ts';
import { compileSort } from '../match/index.ts';
import { type Batches, runPipeline } from '../pipeline/index.ts';
import { hasBsonOrder } from './index-order.ts';
import { allOf } from './lowering.ts';
import { pipelineContext } from './pipeline-context.ts';
import type { Query } from './query.ts';
import { lowerCircle, RADIUS_METERS_MAX } from './search-lowering.ts';

const FIRST_RING_METERS = 500;
const RING_GROWTH = 8;

/** Only the first `limit` documents are guaranteed; the caller stops there. */
export function ordered(query: Query, sort: Doc | undefined, limit?: number): Batches {
  const { hint, context } = query.options;
  if (sort !== undefined && sort.size > 0 && !(sort.has('$natural') && sort.size === 1)) {
    compileSort(sort, context);
    return bySort(query, sort, limit);
  }
  if (query.matcher.near !== undefined) return byDistance(query, query.matcher.near, limit);
  if (!isDescending(sort?.get('$natural') ?? (isDoc(hint) ? hint.get('$natural') : 1)))
    return query.batches(limit);
  let position = 0;
  return byRank(query, query.batches(), () => position--, limit);
}

function isDescending(direction: MaybeValue): boolean {
  if (direction === undefined) return false;
  if (isNumeric(direction)) return toNumber(direction) < 0;
  throw new MongoError('BadValue', '$natural must be 1 or -1');
}

function sortInMemory({ operation, options }: Query, input: Batches, sort: Doc, limit?: number): Batches {
  const stages = [doc({ $sort: sort }), ...(limit === undefined ? [] : [doc({ $limit: limit })])];
  return runPipeline(stages, input, pipelineContext(operation, options.context));
}

/** Sorts by a computed number, and drops the documents that have none. */
async function* byRank(
  query: Query,
  input: Batches,
  rankOf: (document: Doc) => number | undefined,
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
    yield* byRank(query, query.batches(undefined, scan), inRing, limit);
    if (isLast) return;
  }
}

function narrowed(filter: Filter | undefined, condition: Filter): Filter {
  return filter === undefined ? condition : allOf([filter, condition]);
}

async function* bySort(query: Query, sort: Doc, limit?: number): Batches {
  const { plan, operation, options } = query;
  const [field = ''] = sort.keys();
  const direction = sort.get(field);
  const isEligible = isNumeric(direction) && !plan?.key && !operation.buffer && !options.context.collation;
  const index =
    isEligible && plan ? [...plan.used, ...plan.usable].find((one) => covers(one, field)) : undefined;
  const paths = index && fieldPaths(field);
  if (isEligible) query.stats.sortField = field;
  if (!index || !paths || !(await hasBsonOrder(query, paths))) {
    query.stats.sortsInMemory = true;
    return yield* sortInMemory(query, query.batches(), sort, limit);
  }
  if (!plan?.used.includes(index)) plan?.used.push(index);
  const order = [{ path: paths.direct, isDescending: isDescending(direction) }];
  const filter = plan?.filterWithoutArrays(field, paths);
  const parts = field.split('.');
  const indexedValue = (document: Doc) => jsonOf(valueAtPath(document, parts) ?? null);
  // Ties in the index may differ in later sort fields, or in digits that the item's number lacks.
  for (const run of runsOf(query.batches(limit && limit + 1, { order, filter }), indexedValue))
    yield* sortInMemory(query, run, sort, limit);
}

/** Cuts ordered input into short runs that never separate equal values. Each run must be read to its end. */
function* runsOf(input: Batches, indexedValue: (document: Doc) => unknown): Iterable<Batches> {
  const iterator = input[Symbol.asyncIterator]();
  let carried: Doc[] | undefined = [];
  async function* run(): Batches {
    while (carried !== undefined) {
      const previous: Doc | undefined = carried.at(-1);
      yield carried;
      carried = (await iterator.next()).value;
      const last: Doc | undefined = carried?.at(-1);
      if (carried === undefined || last === undefined) continue;
      const lastValue = indexedValue(last);
      const cut: number = carried.findLastIndex((document) => indexedValue(document) !== lastValue) + 1;
      if (cut === 0 && (previous === undefined || indexedValue(previous) === lastValue)) continue;
      const head = carried.slice(0, cut);
      carried = carried.slice(cut);
      return yield head;
    }
  }
  while (carried !== undefined) yield run();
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
