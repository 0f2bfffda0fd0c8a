/** The input of a pipeline that is nested in `$lookup` or `$unionWith`. */
import { isDoc, type MaybeValue, type Value } from '../bson/index.ts';
import { fieldPath, needArray, needString } from '../expression/index.ts';
import { optimize } from './optimizer.ts';
import { batchesOf, type PipelineContext, type Source, type Surroundings, targetOf } from './stage.ts';

export const pathOption = (value: MaybeValue, name: string): string =>
  fieldPath(needString(value, name, 9)).join('.');

/** A collection or a view, or nothing if the pipeline starts with `$documents`. */
export function nestedSource(
  from: MaybeValue,
  pipeline: Value,
  outer: PipelineContext,
  { name, planned }: Surroundings,
): Source {
  const [first] = needArray(pipeline, name, 14);
  if (from !== undefined || !isDoc(first) || !first.has('$documents'))
    return outer.open(targetOf(from, name), outer);
  const context = { ...outer, textFields: undefined, hasSearchScore: false };
  return {
    stages: [],
    context,
    run: (stages, variables) => planned(optimize(stages), { ...context, variables })(batchesOf([])),
  };
}
