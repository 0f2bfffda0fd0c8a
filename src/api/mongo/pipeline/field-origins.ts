/** Traces fields back through a stage, and restates conditions in terms of its input. */
import {
  type Doc,
  doc,
  firstName,
  isDoc,
  isNumeric,
  isTruthy,
  type MaybeValue,
  Regex,
  type Value,
  valueAtPath,
} from '../bson/index.ts';
import { isOperatorDoc } from '../match/index.ts';

/**
 * Maps a dotted path to the one that has the same value before a stage; undefined if none has. `condition` is
 * what a filter asks of the path, and absent for a path in an expression or a sort.
 */
type Origin = (path: string, condition?: Value) => string | undefined;

/** These operators of `$expr` fail on no document, so they may also see those that a stage would drop. */
const TOTAL_OPERATORS = ['$eq', '$ne', '$gt', '$gte', '$lt', '$lte', '$and', '$or', '$not'];

const rootOf = (path: MaybeValue): string | undefined =>
  typeof path === 'string' ? path.replace(/^\$/, '').split('.')[0] : undefined;
const isFlag = (value: MaybeValue): boolean => typeof value === 'boolean' || isNumeric(value);
export const isExcluding = (value: Value): boolean =>
  isDoc(value)
    ? [...value].every(([name, one]) => name[0] !== '$' && isExcluding(one))
    : isFlag(value) && !isTruthy(value);

/** The top-level field of a stage's input that its output has, unchanged, as `field`. */
function sourceOf(stage: Doc, field: string): string | undefined {
  const name = firstName(stage);
  const spec = stage.get(name ?? '');
  const unless = (paths: Iterable<MaybeValue>) =>
    [...paths].some((path) => rootOf(path) === field) ? undefined : field;
  if (name === '$unset') return unless([spec].flat());
  if (!isDoc(spec)) return name === '$unwind' ? unless([spec]) : undefined;
  if (name === '$lookup' || name === '$graphLookup')
    return unless([spec.get('as'), valueAtPath(spec, ['unwinding', 'includeArrayIndex'])]);
  if (name === '$unwind') return unless([spec.get('path'), spec.get('includeArrayIndex')]);
  if (name !== '$addFields' && name !== '$set' && name !== '$project') return undefined;
  const own = spec.get(field);
  // A dotted path is no mere rename: it collects the values of an array's documents.
  if (typeof own === 'string') return /^\$[^$.]+$/.test(own) ? own.slice(1) : undefined;
  if (name !== '$project') return unless(spec.keys());
  if (own !== undefined) return isFlag(own) && isTruthy(own) ? field : undefined;
  return field === '_id' || isExcluding(spec) ? unless(spec.keys()) : undefined;
}

export function originBefore(stage: Doc): Origin {
  return (path) => {
    const [first = '', ...rest] = path.split('.');
    const source = sourceOf(stage, first);
    return source ? [source, ...rest].join('.') : undefined;
  };
}

/**
 * Whether a condition cannot tell apart values that share a group, such as 1 and 1.0, or null and missing.
 */
function isComparison(condition: Value): boolean {
  const isValue = (operand: Value): boolean => ![operand].flat().some((one) => one instanceof Regex);
  if (!isOperatorDoc(condition)) return isValue(condition);
  return [...(condition as Doc)].every(
    ([name, one]) => /^\$(eq|ne|n?in|[gl]te?)$/.test(name) && isValue(one),
  );
}

/** The origin of a group's key, or of a part of it, if that is a top-level field. */
export function originBeforeGroup(group: Doc): Origin {
  return (path, condition) => {
    if (condition === undefined || !/^_id(\.[^$]*)?$/.test(path) || !isComparison(condition))
      return undefined;
    const key = valueAtPath(group, path.split('.'));
    return typeof key === 'string' && /^\$[^$.]+$/.test(key) ? key.slice(1) : undefined;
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
  const path = name.startsWith('$') ? undefined : origin(name, operand);
  return !path || path.startsWith('$') ? undefined : doc().set(path, operand);
}

/** The entries that a filter requires, looking through `$and`. */
export function conditionsOf(filter: Doc): [string, Value][] {
  return [...filter].flatMap((entry) =>
    entry[0] === '$and' ? (entry[1] as Doc[]).flatMap(conditionsOf) : [entry],
  );
}

/** The conjunction of filters, in their order. */
export function filterOfAll(filters: readonly Doc[]): Doc {
  const entries = filters.flatMap((filter) => [...filter]);
  const flat = new Map(entries);
  return flat.size === entries.length ? flat : doc({ $and: [...filters] });
}

/** Splits a filter into the conditions that can be tested earlier, and the rest. Undefined if none can. */
export function splitFilter(
  filter: Doc | undefined,
  origin: Origin,
): { early: Doc[]; late: Doc[] } | undefined {
  if (filter === undefined) return undefined;
  const [early, late]: [Doc[], Doc[]] = [[], []];
  for (const condition of conditionsOf(filter)) {
    // A condition on no field stays: only a field's origin shows that the stage treats each document alone.
    let hasField = false;
    const moved = earlierCondition(condition, (path, operand) => {
      hasField = true;
      return origin(path, operand);
    });
    if (moved && hasField) early.push(moved);
    else late.push(new Map([condition]));
  }
  return early.length > 0 ? { early, late } : undefined;
}
