/**
 * Checks a `partialFilterExpression`, and turns it into the engine's conditions.
 *
 * There are two forms. A new index stores the filter itself, for the query matcher to evaluate. An index of
 * data format 4 or earlier keeps a *lowered* filter: the same condition in the engine's own terms, on the
 * paths of the stored JSON.
 */
import type { Filter, FilterPath, KeyCondition } from '../../../resource/index.ts';
import {
  type Doc,
  doc,
  isDoc,
  isTruthy,
  itemPath,
  MongoError,
  Regex,
  show,
  typeNamed,
  type Value,
} from '../bson/index.ts';
import { compileFilter, isOperatorDoc, storedFilterOf } from '../match/index.ts';
import { allOf, anyOf, type Operator, operatorsOf, scalarOf } from '../query/planning/lowering.ts';
import { type FieldPaths, fieldPaths } from './field-paths.ts';
import { cannotCreateIndex } from './index-definition.ts';

const OPERATORS = [
  ...['$eq', '$gt', '$gte', '$lt', '$lte', '$in', '$type'],
  ...['$geoWithin', '$within', '$geoIntersects'],
];

export const isBranching = (field: string, condition: Value): condition is Doc[] =>
  (field === '$and' || field === '$or') && Array.isArray(condition) && condition.every(isDoc);

function isAllowed([name, operand]: Operator): boolean {
  if (name === '$exists') return isTruthy(operand);
  if (name !== '$all') return OPERATORS.includes(name);
  const isValue = (member: Value) => !(member instanceof Regex) && !isOperatorDoc(member);
  return Array.isArray(operand) && operand.length > 0 && operand.every(isValue);
}

/** Refuses the operators that MongoDB refuses in a partial index. */
export function checkPartialFilter(filter: Doc): void {
  for (const [field, condition] of filter) {
    if (isBranching(field, condition)) for (const branch of condition) checkPartialFilter(branch);
    else if (field === '$comment') continue;
    else if (field === '$expr')
      throw new MongoError('QueryFeatureNotAllowed', '$expr is not allowed in a partial index');
    else if (field === '$where') throw new MongoError('BadValue', '$where is not allowed in this context');
    else if (field.startsWith('$') || !operatorsOf(condition).every(isAllowed))
      throw cannotCreateIndex(`Expression not supported in partial index: ${field}: ${show(condition)}`);
  }
}

/**
 * The condition that has the query matcher decide what the index holds. Undefined for a malformed filter that
 * a stored definition may have, such as an empty `$or`.
 */
export function matcherConditionOf(filter: Doc): KeyCondition | undefined {
  try {
    compileFilter(filter, { nowMs: 0, random: () => 0 });
  } catch (error) {
    if (error instanceof MongoError && lowerPartialFilter(filter) !== undefined) return undefined;
    throw error;
  }
  const fields = [...new Set(topFieldsIn(filter))];
  const members = fields.flatMap((field) => itemPath([field]));
  return { kind: 'filter', api: 'mongo', filter: storedFilterOf(withSymbols(filter), fields), members };
}

function topFieldsIn(filter: Doc): string[] {
  return [...filter].flatMap(([field, condition]) => {
    if (isBranching(field, condition)) return condition.flatMap(topFieldsIn);
    return field === '$comment' ? [] : field.split('.', 1);
  });
}

/** A symbol equals its string. So an index of the type `string` needs symbols too, to serve an equality. */
function withSymbols(filter: Doc): Doc {
  const widened = ([field, condition]: [string, Value]): [string, Value] => {
    if (isBranching(field, condition)) return [field, condition.map(withSymbols)];
    const types = [operatorsOf(condition).find(([name]) => name === '$type')?.[1] ?? []].flat();
    if (!types.some((type) => typeNamed(type) === 'string')) return [field, condition];
    return [field, new Map([...(condition as Doc), ...doc({ $type: [...types, 'symbol'] })])];
  };
  return new Map([...filter].map(widened));
}

/**
 * The `where` of a unique key of data format 4 or earlier, which is part of the key's identity. Undefined for
 * a filter that such a key cannot have.
 */
export function lowerPartialFilter(filter: Doc): Filter | undefined {
  const whole = (join: typeof allOf, terms: (Filter | undefined)[]) =>
    terms.every((term) => term !== undefined) ? join(terms) : undefined;
  const terms = [...filter].flatMap(([field, condition]) => {
    if (isBranching(field, condition))
      return [whole(field === '$and' ? allOf : anyOf, condition.map(lowerPartialFilter))];
    const paths = field.startsWith('$') ? undefined : fieldPaths(field);
    return operatorsOf(condition).map(
      ([operator, operand]) => paths && lowerOperator(paths, operator, operand),
    );
  });
  return whole(allOf, terms);
}

function lowerOperator(paths: FieldPaths, operator: string, operand: Value): Filter | undefined {
  const forms = [paths.direct, ...paths.inArrays];
  const anywhere = (term: (path: FilterPath) => Filter) => anyOf(forms.map(term));
  if (operator === '$exists')
    return isTruthy(operand) ? anywhere((path) => ({ kind: 'defined', path })) : undefined;
  if (operator === '$type') return lowerType(paths, operand);
  if (operator === '$in' && Array.isArray(operand)) {
    const terms = operand.map((element) => lowerOperator(paths, '$eq', element));
    return terms.every((term) => term !== undefined) ? anyOf(terms) : undefined;
  }
  const value = scalarOf(operand);
  if (value === undefined) return undefined;
  const bound = { value, isInclusive: operator.endsWith('e') };
  if (/^\$gte?$/.test(operator)) return anywhere((path) => ({ kind: 'range', path, from: bound }));
  if (/^\$lte?$/.test(operator)) return anywhere((path) => ({ kind: 'range', path, to: bound }));
  if (operator !== '$eq') return undefined;
  const equals = anywhere((path) => ({ kind: 'equals', path, value }));
  return value === null ? anyOf([equals, allOf(forms.map((path) => ({ kind: 'missing', path })))]) : equals;
}

function lowerType({ direct, inArrays, annotation }: FieldPaths, name: Value): Filter | undefined {
  if (name === 'date' || name === 'objectId')
    return { kind: 'equals', path: annotation, value: name === 'date' ? name : 'oid' };
  const type = name === 'bool' ? 'boolean' : name === 2 ? 'string' : name;
  const known = (['string', 'number', 'boolean', 'null', 'array', 'object'] as const).find(
    (one) => one === type,
  );
  if (known === undefined) return undefined;
  const hasType = anyOf([direct, ...inArrays].map((path) => ({ kind: 'type', path, type: known })));
  return known === 'string' ? allOf([hasType, { kind: 'missing', path: annotation }]) : hasType;
}
