/** Optimizes a pipeline over a collection, and gives its leading stages to a query. */
import { type Doc, doc, isTruthy, keyOf, MongoError, toNumber, valueAtPath } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import { compileExpression } from '../expression/index.ts';
import type { Operation } from '../operation.ts';
import {
  type Batches,
  edgeOfEach,
  expectedOf,
  fieldsNeeded,
  limitOf,
  optimize,
  type PipelineContext,
  runPlanned,
  skipOf,
  streamOf,
  takeLeading,
  windowInputOf,
} from '../pipeline/index.ts';
import type { Bookmark } from './bookmark.ts';
import { groupedFields } from './covered-fields.ts';
import { sizedPipeline, withSizes } from './document-sizes.ts';
import { sliced } from './light-batches.ts';
import { ordered } from './ordering.ts';
import type { QueryOptions } from './planning/plan.ts';
import { Query } from './query.ts';
import { sampleOrAll } from './sampling.ts';
import { itemEncoder, type ResultEncoder, sentOptions, splitProjection } from './sent-items.ts';

/** The stage that drivers send for `countDocuments`. */
const COUNT_STAGE = keyOf(doc({ $group: { _id: 1, n: { $sum: 1 } } }));

export interface Aggregation {
  readonly query: Query;
  /** The results of the stages that were pushed down. */
  readonly input: Batches;
  readonly remaining: Doc[];
  readonly results: Batches;
  /** Whether `results` only counts, without reading `input`. */
  readonly isCount: boolean;
  /**
   * Set if the results are stubs that carry their stored items (see sent-items.ts). Only this function can
   * read them.
   */
  readonly encode: ResultEncoder | undefined;
}

interface PlanOptions extends Pick<QueryOptions, 'hint'> {
  readonly context: PipelineContext;
  /** The caller passes the results unread to a cursor, together with `encode`. */
  readonly isSent?: boolean;
  /** How many results the caller will probably take. */
  readonly expected?: number | undefined;
  /** Only for the pipeline whose results a cursor returns. */
  readonly bookmark?: Bookmark | undefined;
}

/** The stages must be valid. */
export function planPipeline(
  operation: Operation,
  collection: Collection | undefined,
  stages: readonly Doc[],
  { context, hint, isSent, expected, bookmark }: PlanOptions,
): Aggregation {
  const optimized = optimize(stages);
  const all = [...optimized];
  const leading = takeLeading(all);
  const stream = bookmark && streamOf(all);
  const start = bookmark?.start;
  if (start !== undefined && stream === undefined)
    throw new MongoError('QueryPlanKilled', 'The view of this cursor has changed');
  const remaining = start && stream ? stream.stages : all;
  const geoNear = optimized[0]?.get('$geoNear') as Doc | undefined;
  const near = geoNear && hint === undefined ? nearFilterOf(geoNear, collection, context) : undefined;
  const filter = leading.filter ?? near ?? doc();
  const later = near ? remaining.slice(1) : remaining;
  const window = leading.sort ? undefined : windowInputOf(remaining);
  const { sort, limit } = window ?? { sort: leading.sort, limit: limitOf(later) };
  const plain = isSent ? splitProjection(remaining) : undefined;
  const sent = plain && sentOptions(operation, collection, { filter, sort, projection: plain.projection });
  const sized = sizedPipeline(remaining);
  const measured = sized && sentOptions(operation, collection, { filter, sort, projection: undefined });
  const query = new Query(operation, collection, {
    filter,
    context,
    hint,
    ...(sent ?? measured ?? { fields: fieldsNeeded(optimized) }),
  });
  query.bookmark = stream && bookmark;
  const use = {
    skip: skipOf(remaining),
    edgeOfEach: edgeOfEach(remaining),
    expected: expectedOf(later, expected),
  };
  const grouped = groupedFields(remaining[0]);
  const hasOwnOrder = !geoNear && (hint !== undefined || collection?.options.has('clusteredIndex'));
  const isOrdered = sort || near || hasOwnOrder || use.skip > 0;
  const sampled = valueAtPath(optimized[0], ['$sample', 'size']);
  const unsorted = (): Batches => {
    if (sampled !== undefined) return sampleOrAll(query, toNumber(sampled));
    return grouped ? query.covered(grouped) : query.streamed(query.batches(use.expected));
  };
  const found =
    query.continued() ?? sliced(isOrdered ? ordered(query, sort, limit, use) : unsorted(), 0, limit);
  const input = measured ? withSizes(operation, found, sized) : found;
  const planned = sent ? plain.others : measured ? sized.stages : remaining;
  const isCount = remaining.length === 1 && keyOf(remaining[0] as Doc) === COUNT_STAGE;
  const own = near ? { ...context, isByDistance: true } : context;
  const results = isCount ? counted(query) : runPlanned(planned, input, own);
  return {
    query,
    input,
    remaining,
    isCount,
    results: start && stream ? sliced(results, 0, stream.limit - start.resultCount) : results,
    encode: sent && itemEncoder(operation, plain.projection, context),
  };
}

async function* counted(query: Query): Batches {
  const n = await query.count();
  if (n > 0) yield [doc({ _id: 1, n })];
}

/** The filter of the `find` that gives the documents of a `$geoNear`, if its key has an index. */
function nearFilterOf(
  spec: Doc,
  collection: Collection | undefined,
  context: PipelineContext,
): Doc | undefined {
  const key = (spec.get('key') ?? context.geoField) as string;
  if (!collection?.indexes.some(({ geoFields, isHidden }) => !isHidden && geoFields.includes(key)))
    return undefined;
  const [near, $minDistance, $maxDistance] = ['near', 'minDistance', 'maxDistance'].map((name) =>
    compileExpression(spec.get(name), context)(doc()),
  );
  const operator = isTruthy(spec.get('spherical')) ? '$nearSphere' : '$near';
  const condition =
    valueAtPath(near, ['coordinates']) === undefined
      ? doc({ [operator]: near ?? null, $minDistance, $maxDistance })
      : doc({ $near: { $geometry: near, $minDistance, $maxDistance } });
  const [own, query] = [doc().set(key, condition), spec.get('query')];
  return query ? doc({ $and: [own, query] }) : own;
}
