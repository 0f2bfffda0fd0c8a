/** Plans the pipeline of a command. */
import type { Doc } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import type { Operation } from '../operation.ts';
import { batchesOf, checkPipeline, isSearchStage, runPipeline } from '../pipeline/index.ts';
import { planVectorSearch } from '../vectors/vector-search.ts';
import { geoFieldOf } from './joined-source.ts';
import { pipelineContext } from './pipeline-context.ts';
import { type Aggregation, planPipeline } from './pipeline-plan.ts';

export { batchesOf };

/** `isSent` means that the caller passes the results unread to a cursor, together with `encode`. */
export function planAggregation(
  operation: Operation,
  collection: Collection | undefined,
  stages: Doc[],
  isSent = false,
): Aggregation {
  const context = {
    geoField: geoFieldOf(collection),
    ...pipelineContext(operation, operation.contextFor(collection)),
  };
  const [first, ...rest] = stages;
  if (isSearchStage(first)) {
    const { query, results: input } = planVectorSearch(operation, collection, first);
    const results = runPipeline(stages, batchesOf([]), { ...context, search: () => input });
    return { query, input, remaining: rest, isCount: false, results, encode: undefined };
  }
  checkPipeline(stages, context);
  return planPipeline(operation, collection, stages, {
    context,
    hint: operation.value('hint'),
    isSent,
    bookmark: operation.bookmark,
  });
}
