/** Moves the conditions of later `$match` stages to the front of a pipeline, where indexes can serve them. */
import {
  type Doc,
  doc,
  firstName,
  isDoc,
  isNumeric,
  isTruthy,
  type MaybeValue,
  type Value,
} from '../bson/index.ts';

/** Maps a dotted path to the one that has the same value earlier in the pipeline; undefined if none has. */
type Origin = (path: string) => string | undefined;

/** These operators of `$expr` fail on no document, so they may also see those that a stage would drop. */
const TOTAL_OPERATORS = ['$eq', '$ne', '$gt', '$gte', '$lt', '$lte', '$and', '$or', '$not'];

const rootOf = (path: MaybeValue): string | undefined =>
  typeof path === 'string' ? path.replace(/^\$/, '').split('.')[0] : undefined;
const isFlag = (value: MaybeValue): boolean => typeof value === 'boolean' || isNumeric(value);
const isExcluding = (value: Value): boolean =>
  isDoc(value)
    ? [...value].every(([name, one]) => name[0] !== '$' && isExcluding(one))
    : isFlag(value) && !isTruthy(value);

/** The top-level field of a stage's input that its output has, unchanged, as `field`. */
function sourceOf(stage: Doc, field: string): string | undefined {
  const name = firstName(stage);
  const spec = stage.get(name ?? '');
  const unless = (paths: Iterable<MaybeValue>) =>
    [...paths].some((path) => rootOf(path) === field) ? undefined : field;
  if (name === '$match' || name === '$sort') return field;
  if (name === '$unset') return unless([spec].flat());
  if (!isDoc(spec)) return name === '$unwind' ? unless([spec]) : undefined;
  if (name === '$lookup' || name === '$graphLookup') return unless([spec.get('as')]);
  if (name === '$unwind') return unless([spec.get('path'), spec.get('includeArrayIndex')]);
  if (name !== '$addFields' && name !== '$set' && name !== '$project') return undefined;
  const own = spec.get(field);
  // A dotted path is no mere rename: it collects the values of an array's documents.
  if (typeof own === 'string') return /^\$[^$.]+$/.test(own) ? own.slice(1) : undefined;
  if (name !== '$project') return unless(spec.keys());
  if (own !== undefined) return isFlag(own) && isTruthy(own) ? field : undefined;
  return field === '_id' || isExcluding(spec) ? unless(spec.keys()) : undefined;
}

function originBefore(stages: readonly Doc[]): Origin {
  return (path) => {
    const [first, ...rest] = path.split('.');
    const source = stages.reduceRight((field, stage) => field && sourceOf(stage, field), first);
    return source ? [source, ...rest].join('.') : undefined;
  };
}

function whole<T>(parts: (T | undefined)[]): T[] | undefined {
  return parts.every((part) => part !== undefined) ? parts : undefined;
}

function earlierExpression(expression: Value, origin: Origin): MaybeValue {
  if (Array.isArray(expression)) return whole(expression.map((one) => earlierExpression(one, origin)));
  if (typeof expression === 'string' && expression.startsWith('$')) {
    if (expression.startsWith('$$')) return /^\$\$(ROOT|CURRENT)/.test(expression) ? undefined : expression;
    const path = origin(expression.slice(1));
    return path && `$${path}`;
  }
  if (!isDoc(expression) || expression.has('$literal')) return expression;
  const [[name, operand] = ['', null]] = expression;
  const operands = TOTAL_OPERATORS.includes(name) ? earlierExpression(operand, origin) : undefined;
  return operands === undefined ? undefined : doc().set(name, operands);
}

/** A filter of one entry, in terms of the earlier fields; undefined if it cannot be tested earlier. */
function earlierCondition([name, operand]: [string, Value], origin: Origin): Doc | undefined {
  if (name === '$expr') {
    const expression = earlierExpression(operand, origin);
    return expression === undefined ? undefined : doc().set(name, expression);
  }
  if (name === '$or' || name === '$nor') {
    const branches = (operand as Doc[]).map((branch) => {
      const terms = whole(conditionsOf(branch).map((condition) => earlierCondition(condition, origin)));
      return terms && filterOfAll(terms);
    });
    return whole(branches) && doc().set(name, branches as Doc[]);
  }
  const path = name.startsWith('$') ? undefined : origin(name);
  return path === undefined ? undefined : doc().set(path, operand);
}

/** The entries that a filter requires, looking through `$and`. */
export function conditionsOf(filter: Doc): [string, Value][] {
  return [...filter].flatMap((entry) =>
    entry[0] === '$and' ? (entry[1] as Doc[]).flatMap(conditionsOf) : [entry],
  );
}

/** The conjunction of filters, in their order. */
function filterOfAll(filters: readonly Doc[]): Doc {
  const entries = filters.flatMap((filter) => [...filter]);
  const flat = new Map(entries);
  return flat.size === entries.length ? flat : doc({ $and: [...filters] });
}

/**
 * An equivalent pipeline whose first `$match` has every condition that may be tested that early. The stages
 * must be valid.
 */
export function withEarlyMatch(stages: readonly Doc[]): Doc[] {
  const early: Doc[] = [];
  const rest: Doc[] = [];
  for (const stage of stages) {
    const filter = stage.get('$match');
    if (!isDoc(filter)) rest.push(stage);
    else if (rest.every((one) => one.has('$sort'))) early.push(filter);
    else {
      const [origin, late] = [originBefore(rest), [] as Doc[]];
      for (const condition of conditionsOf(filter)) {
        const moved = earlierCondition(condition, origin);
        (moved ? early : late).push(moved ?? new Map([condition]));
      }
      if (late.length > 0) rest.push(doc({ $match: filterOfAll(late) }));
    }
  }
  return early.length === 0 ? rest : [doc({ $match: filterOfAll(early) }), ...rest];
}
