/** Aggregation pipelines over asynchronous batches. */
export { conditionsOf, withEarlyMatch } from './early-match.ts';
export { fieldsNeeded } from './fields-needed.ts';
export { firstOfEach, limitOf, skipOf, takeLeading } from './leading-stages.ts';
export { runPipeline } from './run-pipeline.ts';
export { isSearchStage } from './search-stages.ts';
export type { Batches, PipelineContext } from './stage.ts';
