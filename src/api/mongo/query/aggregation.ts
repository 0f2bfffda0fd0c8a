/** Feeds a pipeline from a collection, pushing a leading `$match` and `$sort` down to the indexes. */
import {
  type Doc,
  doc,
  firstName,
  isDoc,
  isNumeric,
  keyOf,
  type MaybeValue,
  toNumber,
} from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import type { Operation } from '../operation.ts';
import { type Batches, fieldsNeeded, runPipeline } from '../pipeline/index.ts';
import { groupedFields } from './covered-fields.ts';
import { ordered } from './ordering.ts';
import { pipelineContext } from './pipeline-context.ts';
import { Query } from './query.ts';

/** The stage that drivers send for `countDocuments`. */
const COUNT_STAGE = keyOf(doc({ $group: { _id: 1, n: { $sum: 1 } } }));

export interface Aggregation {
  readonly query: Query;
  /** The results of the stages that were pushed down. */
  readonly input: Batches;
  readonly remaining: Doc[];
  readonly results: Batches;
}

export function planAggregation(
  operation: Operation,
  collection: Collection | undefined,
  stages: Doc[],
): Aggregation {
  const context = operation.contextFor(collection);
  const geoField = collection?.indexes.flatMap(({ geoFields }) => geoFields)[0];
  const pipeline = { ...pipelineContext(operation, context), ...(geoField && { geoField }) };
  // Validates the stages in their original positions.
  runPipeline(stages, batchesOf([]), pipeline);
  const remaining = [...stages];
  const take = (name: string) =>
    remaining[0]?.has(name) ? (remaining.shift()?.get(name) as Doc) : undefined;
  const match = take('$match');
  const sort = take('$sort');
  const filter = match ?? geoNearFilter(stages[0]?.get('$geoNear'), geoField);
  const fields = fieldsNeeded(stages);
  const query = new Query(operation, collection, { filter, context, hint: operation.value('hint'), fields });

  const limit = limitOf(remaining);
  const grouped = groupedFields(remaining[0]);
  const unsorted = () => (grouped ? query.covered(grouped) : query.batches(limit));
  const { hint } = query.options;
  const input = sort || (isDoc(hint) && hint.has('$natural')) ? ordered(query, sort, limit) : unsorted();
  const isCount = remaining.length === 1 && keyOf(remaining[0] as Doc) === COUNT_STAGE;
  return {
    query,
    input,
    remaining,
    results: isCount ? counted(query) : runPipeline(remaining, input, pipeline),
  };
}

export async function* batchesOf(documents: Doc[]): Batches {
  yield documents;
}

async function* counted(query: Query): Batches {
  const n = await query.count();
  if (n > 0) yield [doc({ _id: 1, n })];
}

/** How many documents leading `$skip` and `$limit` stages take. */
function limitOf(stages: Doc[]): number | undefined {
  let total = 0;
  for (const stage of stages) {
    const count = stage.get('$skip') ?? stage.get('$limit');
    if (!isNumeric(count)) break;
    total += toNumber(count);
    if (firstName(stage) === '$limit') return Math.min(total, Number.MAX_SAFE_INTEGER);
  }
  return undefined;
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
