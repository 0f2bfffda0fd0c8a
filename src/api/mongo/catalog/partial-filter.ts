/** Checks a `partialFilterExpression`, and describes it as a filter of the engine where JSON can. */
import type { Filter, FilterPath } from '../../../resource/index.ts';
import { type Doc, isDoc, isTruthy, show, type Value } from '../bson/index.ts';
import { allOf, anyOf, type Operator, operatorsOf, scalarOf } from '../query/lowering.ts';
import { type FieldPaths, fieldPaths } from './field-paths.ts';
import { cannotCreateIndex } from './index-definition.ts';

const OPERATORS = ['$eq', '$gt', '$gte', '$lt', '$lte', '$in', '$type', '$exists'];

const isBranching = (field: string, condition: Value): condition is Doc[] =>
  (field === '$and' || field === '$or') && Array.isArray(condition) && condition.every(isDoc);

/** Refuses the operators that MongoDB refuses in a partial index. */
export function checkPartialFilter(filter: Doc): void {
  for (const [field, condition] of filter) {
    if (isBranching(field, condition)) {
      for (const branch of condition) checkPartialFilter(branch);
      continue;
    }
    const isAllowed = ([name, operand]: Operator) =>
      OPERATORS.includes(name) && (name !== '$exists' || isTruthy(operand));
    if (field.startsWith('$') || !operatorsOf(condition).every(isAllowed))
      throw cannotCreateIndex(`Expression not supported in partial index: ${field}: ${show(condition)}`);
  }
}

/**
 * The `where` of a unique key, which is part of the key's identity. Undefined if the filter needs more than
 * JSON's types. The key's sorted index decides which documents it covers.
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
