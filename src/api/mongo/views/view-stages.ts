/** Joins a view's pipeline with a reader's, so that the reader's conditions reach the source's indexes. */
import { type Doc, doc, firstName, isDoc, isNumeric, isTruthy, type MaybeValue } from '../bson/index.ts';

const rootOf = (path: MaybeValue): string | undefined =>
  typeof path === 'string' ? path.replace(/^\$/, '').split('.')[0] : undefined;
const isFlag = (value: MaybeValue): boolean => typeof value === 'boolean' || isNumeric(value);

/** Whether a condition on this top-level field selects the same results before the stage as after it. */
function keepsField(stage: Doc, field: string): boolean {
  const name = firstName(stage);
  const spec = stage.get(name ?? '');
  const avoids = (paths: Iterable<MaybeValue>) => [...paths].every((path) => rootOf(path) !== field);
  if (name === '$match' || name === '$sort') return true;
  if (name === '$unset') return avoids([spec].flat());
  if (!isDoc(spec)) return name === '$unwind' && avoids([spec]);
  if (name === '$addFields' || name === '$set') return avoids(spec.keys());
  if (name === '$lookup' || name === '$graphLookup') return avoids([spec.get('as')]);
  if (name === '$unwind') return avoids([spec.get('path'), spec.get('includeArrayIndex')]);
  if (name !== '$project') return false;
  if (spec.has(field)) return isFlag(spec.get(field)) && isTruthy(spec.get(field));
  const isExclusion = [...spec.values()].every((value) => isFlag(value) && !isTruthy(value));
  return avoids(spec.keys()) && (isExclusion || field === '_id');
}

/** The conditions on fields that a filter requires. */
function conditionsOf(filter: Doc): Doc[] {
  return [...filter].flatMap(([path, condition]) => {
    if (path === '$and' && Array.isArray(condition)) return condition.filter(isDoc).flatMap(conditionsOf);
    return path.startsWith('$') ? [] : doc().set(path, condition);
  });
}

function filterOf(stage: Doc | undefined): Doc | undefined {
  const filter = stage?.size === 1 ? stage.get('$match') : undefined;
  return isDoc(filter) ? filter : undefined;
}

/** An equivalent pipeline whose first `$match` has every condition that may be tested that early. */
export function withEarlyMatch(stages: readonly Doc[]): Doc[] {
  const filters: Doc[] = [];
  const rest: Doc[] = [];
  for (const stage of stages) {
    const filter = filterOf(stage);
    if (filter !== undefined && rest.length === 0) {
      if (filter.size > 0) filters.push(filter);
      continue;
    }
    for (const condition of filter === undefined ? [] : conditionsOf(filter)) {
      const field = rootOf(firstName(condition)) ?? '';
      if (rest.every((earlier) => keepsField(earlier, field))) filters.push(condition);
    }
    rest.push(stage);
  }
  if (filters.length === 0) return rest;
  return [doc({ $match: filters.length === 1 ? filters[0] : { $and: filters } }), ...rest];
}

/** A view's stages for a join that wants at least the documents that match `filter`. */
export function joinedStages(stages: readonly Doc[], filter: Doc): { filter: Doc; rest: Doc[] } {
  const wanted = conditionsOf(filter).map((condition) => doc({ $match: condition }));
  const all = withEarlyMatch([...stages, ...wanted]);
  const first = filterOf(all[0]);
  return { filter: first ?? new Map(), rest: all.slice(first === undefined ? 0 : 1) };
}
