/** Aggregation pipelines over asynchronous batches. */
export { fieldsNeeded } from './fields-needed.ts';
export { limitOf, takeLeading } from './leading-stages.ts';
export { runPipeline } from './run-pipeline.ts';
export type { Batches, PipelineContext } from './stage.ts';
