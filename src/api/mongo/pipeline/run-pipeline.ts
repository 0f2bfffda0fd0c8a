import { type Doc, fail, unsupported, type Value } from '../bson/index.ts';
import { entryOf, needArray } from '../expression/index.ts';
import { stageParts } from '../projection/index.ts';
import { GROUPING_STAGES } from './grouping-stages.ts';
import { JOINING_STAGES } from './joining-stages.ts';
import { optimize } from './optimizer.ts';
import { isSearchStage, SEARCH_STAGES } from './search-stages.ts';
import { SORTING_STAGES } from './sorting-stages.ts';
import {
  type Batches,
  batchesOf,
  inBatches,
  type PipelineContext,
  type Stage,
  type StageBuilders,
  type Surroundings,
} from './stage.ts';
import { STREAMING_STAGES } from './streaming-stages.ts';
import { WINDOW_STAGES } from './window-stages.ts';
import { WRITING_STAGES } from './writing-stages.ts';

const STAGES: StageBuilders = {
  ...STREAMING_STAGES,
  ...SEARCH_STAGES,
  ...SORTING_STAGES,
  ...GROUPING_STAGES,
  ...JOINING_STAGES,
  ...WINDOW_STAGES,
  ...WRITING_STAGES,
};
const FIRST_ONLY = new Set([
  '$geoNear',
  '$documents',
  '$changeStream',
  '$collStats',
  '$indexStats',
  '$planCacheStats',
  '$currentOp',
  '$listSearchIndexes',
  '$listLocalSessions',
  ...Object.keys(SEARCH_STAGES),
]);
const REFUSED = new Set(['$searchMeta', '$listSessions']);
const STAGES_MAX = 1000;
const NESTING_MAX = 20;

function checkPlace(name: string, at: number, count: number, parent: string | undefined): void {
  const isWriting = Object.hasOwn(WRITING_STAGES, name);
  if (parent === '$facet' && (isWriting || name === parent || FIRST_ONLY.has(name)))
    fail(40600, `${name} is not allowed to be used within a $facet stage`);
  if (isWriting && parent) fail(51047, `${name} is not allowed within the pipeline of ${parent}`);
  if (isWriting && at < count - 1) fail(40601, `${name} can only be the final stage in the pipeline`);
  if (name === '$changeStreamSplitLargeEvent')
    fail(20, `${name} can only be used in a $changeStream pipeline`);
  if (FIRST_ONLY.has(name) && at > 0) fail(40602, `${name} is only valid as the first stage in a pipeline`);
}

/**
 * The names of the stages around a pipeline that is being checked; undefined for one that is known to be
 * valid.
 */
type Parents = readonly string[] | undefined;

const planned: Surroundings['planned'] = (stages, context) => compilePipeline(stages, context, undefined);

function surroundingsOf(name: string, following: readonly Value[], parents: Parents): Surroundings {
  const check: Surroundings['check'] = (stages, context) => {
    if (parents) compilePipeline(needArray(stages, name, 14), context, [...parents, name]);
  };
  const nested: Surroundings['nested'] = (stages, context) => {
    check(stages, context);
    return (input) => planned(optimize(stages as Doc[]), context)(input);
  };
  return { name, following, check, planned, nested };
}

function compilePipeline(specs: readonly Value[], given: PipelineContext, parents: Parents): Stage {
  const context = isSearchStage(specs[0]) ? { ...given, hasSearchScore: true } : given;
  if (parents && specs.length > STAGES_MAX) fail(7749501, `A pipeline can have at most ${STAGES_MAX} stages`);
  if (parents && parents.length > NESTING_MAX)
    fail(232, `Pipelines can be nested at most ${NESTING_MAX} deep`);
  const stages = specs.map(stageParts).map(([name, spec], at) => {
    if (parents) checkPlace(name, at, specs.length, parents.at(-1));
    const build = entryOf(STAGES, name);
    if (!build && (REFUSED.has(name) || FIRST_ONLY.has(name))) throw unsupported(`The stage ${name}`);
    if (!build) fail(40324, `Unrecognized pipeline stage name: '${name}'`);
    return build(spec, context, surroundingsOf(name, specs.slice(at + 1), parents));
  });
  return (input) => stages.reduce((batches, stage) => stage(batches), paced(input, context));
}

async function* paced(input: Batches, context: PipelineContext): Batches {
  for await (const batch of input) yield* inBatches(batch, context);
}

/** Throws if a pipeline is invalid. */
export function checkPipeline(stages: readonly Value[], context: PipelineContext): void {
  compilePipeline(stages, context, [])(batchesOf([]));
}

/** Runs stages that are valid and optimized, as their result is read. */
export function runPlanned(stages: readonly Doc[], input: Batches, context: PipelineContext): Batches {
  return planned(stages, context)(input);
}

/** Checks and optimizes a pipeline at once, and runs it as its result is read. */
export function runPipeline(stages: readonly Value[], input: Batches, context: PipelineContext): Batches {
  const checked = compilePipeline(stages, context, []);
  return stages.length < 2 ? checked(input) : runPlanned(optimize(stages as Doc[]), input, context);
}
