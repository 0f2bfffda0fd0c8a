/** Aggregation pipelines over asynchronous batches. Read `run-pipeline.ts` first, then `optimizer.ts`. */
export { fieldsNeeded } from './fields-needed.ts';
export {
  edgeOfEach,
  expectedOf,
  limitOf,
  skipOf,
  streamOf,
  takeLeading,
  windowInputOf,
} from './leading-stages.ts';
export { optimize } from './optimizer.ts';
export type { Keyed } from './row-file.ts';
export { checkPipeline, runPipeline, runPlanned } from './run-pipeline.ts';
export { isSearchStage } from './search-stages.ts';
export { Sorter } from './sorter.ts';
export { Spool } from './spool.ts';
export {
  type Batches,
  batchesOf,
  type MergeRules,
  type PipelineContext,
  type Source,
  type Target,
} from './stage.ts';
