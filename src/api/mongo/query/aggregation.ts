/** Feeds a pipeline from a collection, pushing its conditions and a leading `$sort` down to the indexes. */
import { type Doc, doc, isDoc, isNumeric, keyOf, type MaybeValue } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import type { Operation } from '../operation.ts';
import {
  type Batches,
  fieldsNeeded,
  firstOfEach,
  isSearchStage,
  limitOf,
  runPipeline,
  skipOf,
  takeLeading,
  withEarlyMatch,
} from '../pipeline/index.ts';
import { planVectorSearch } from '../vectors/vector-search.ts';
import { groupedFields } from './covered-fields.ts';
import { ordered, sliced } from './ordering.ts';
import { pipelineContext } from './pipeline-context.ts';
import { Query } from './query.ts';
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

/**
 * Plans a pipeline. `isSent` means that the caller passes the results unread to a cursor, together with
 * `encode`.
 */
export function planAggregation(
  operation: Operation,
  collection: Collection | undefined,
  stages: Doc[],
  isSent = false,
): Aggregation {
  const context = operation.contextFor(collection);
  const geoField = collection?.indexes.flatMap(({ geoFields }) => geoFields)[0];
  const pipeline = { ...pipelineContext(operation, context), ...(geoField && { geoField }) };
  const [first, ...rest] = stages;
  if (isSearchStage(first)) {
    const { query, results: input } = planVectorSearch(operation, collection, first);
    const results = runPipeline(stages, batchesOf([]), { ...pipeline, search: () => input });
    return { query, input, remaining: rest, isCount: false, results, encode: undefined };
  }
  // Validates the stages in their original positions.
  runPipeline(stages, batchesOf([]), pipeline);
  const remaining = withEarlyMatch(stages);
  const { filter: match, sort } = takeLeading(remaining);
  const filter = match ?? geoNearFilter(stages[0]?.get('$geoNear'), geoField);
  const plain = isSent ? splitProjection(remaining) : undefined;
  const sent = plain && sentOptions(operation, collection, { filter, sort, projection: plain.projection });
  const decoded = sent ?? { fields: fieldsNeeded(stages) };
  const query = new Query(operation, collection, {
    filter,
    context,
    hint: operation.value('hint'),
    ...decoded,
  });

  const limit = limitOf(remaining);
  const grouped = groupedFields(remaining[0]);
  const unsorted = () => (grouped ? query.covered(grouped) : query.batches(limit));
  const isHinted = query.options.hint !== undefined && !stages[0]?.has('$geoNear');
  const isClustered = collection?.options.has('clusteredIndex') && !stages[0]?.has('$geoNear');
  const use = { skip: skipOf(remaining), firstOfEach: firstOfEach(remaining) };
  const isOrdered = sort || isHinted || isClustered || use.skip > 0;
  const input = sliced(isOrdered ? ordered(query, sort, limit, use) : unsorted(), 0, limit);
  const isCount = remaining.length === 1 && keyOf(remaining[0] as Doc) === COUNT_STAGE;
  return {
    query,
    input,
    remaining,
    isCount,
    results: isCount ? counted(query) : runPipeline(sent ? plain.others : remaining, input, pipeline),
    encode: sent && itemEncoder(plain.projection, context),
  };
}

export async function* batchesOf(documents: Doc[]): Batches {
  yield documents;
}

async function* counted(query: Query): Batches {
  const n = await query.count();
  if (n > 0) yield [doc({ _id: 1, n })];
}

/** A filter that lets the spatial index narrow down the input of `$geoNear`. */
function geoNearFilter(stage: MaybeValue, geoField: string | undefined): Doc {
  if (!isDoc(stage) || geoField === undefined || (stage.get('key') ?? geoField) !== geoField)
    return new Map();
  const $geometry = stage.get('near');
  const $maxDistance = stage.get('maxDistance');
  const isBounded = isDoc($geometry) && $geometry.has('coordinates') && isNumeric($maxDistance);
  return new Map(isBounded ? [[geoField, doc({ $near: { $geometry, $maxDistance } })]] : []);
}
