/** Translates a `partialFilterExpression` into the filter with which the engine enforces a unique key. */
import type { Filter, FilterPath } from '../../../resource/index.ts';
import { type Doc, isDoc, isTruthy, show, type Value } from '../bson/index.ts';
import { allOf, anyOf, operatorsOf, scalarOf } from '../query/lowering.ts';
import { type FieldPaths, fieldPaths } from './field-paths.ts';
import { cannotCreateIndex } from './index-definition.ts';

export function lowerPartialFilter(filter: Doc): Filter {
  const terms = [...filter].flatMap(([field, condition]) => {
    if ((field === '$and' || field === '$or') && Array.isArray(condition) && condition.every(isDoc))
      return (field === '$and' ? allOf : anyOf)(condition.map(lowerPartialFilter));
    const paths = field.startsWith('$') ? undefined : fieldPaths(field);
    return operatorsOf(condition).map(([operator, operand]) => {
      const term = paths && lowerOperator(paths, operator, operand);
      if (term !== undefined) return term;
      throw cannotCreateIndex(`Expression not supported in partial index: ${field}: ${show(condition)}`);
    });
  });
  return allOf(terms);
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
