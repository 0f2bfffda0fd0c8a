/**
 * Lowers a MongoDB filter to an engine filter that matches a superset of its documents. Bounds are always
 * inclusive, because items hold rounded numbers. The caller applies the original filter to the results.
 */
import { plainScalar } from '../../../../base/index.ts';
import type { Bound, Filter, FilterPath, FilterValue } from '../../../../resource/index.ts';
import {
  Binary,
  type Doc,
  firstName,
  isDoc,
  isTruthy,
  jsonOf,
  Regex,
  typeName,
  type Value,
} from '../../bson/index.ts';
import type { FieldPaths } from '../../catalog/field-paths.ts';
import { portableRegex } from '../../expression/index.ts';

export type Operator = readonly [name: string, operand: Value];

/** A condition on one value. It is applied to each form of a path: direct, or through arrays. */
type Term = (path: FilterPath) => Filter;

export const allOf = (terms: Filter[]): Filter =>
  terms.length === 1 ? (terms[0] as Filter) : { kind: 'and', terms };
export const anyOf = (terms: Filter[]): Filter =>
  terms.length === 1 ? (terms[0] as Filter) : { kind: 'or', terms };

/** The operators of a field's condition, with implicit `$eq` and `$regex` spelled out. */
export function operatorsOf(condition: Value): Operator[] {
  if (isDoc(condition) && /^\$(?!(ref|id|db)$)/.test(firstName(condition) ?? '')) return [...condition];
  return [[condition instanceof Regex ? '$regex' : '$eq', condition]];
}

/** The indexed form of a value, if that is a scalar and no collation affects it. */
export function scalarOf(value: Value, isCollated = false): FilterValue | undefined {
  if (isDoc(value) || Array.isArray(value)) return undefined;
  if (isCollated && ['string', 'symbol'].includes(typeName(value))) return undefined;
  return plainScalar(jsonOf(value));
}

/** The operators that must all hold, by field, looking through `$and`. `$or` and `$text` count as fields. */
export function conjunctsOf(filter: Doc, into = new Map<string, Operator[]>()): Map<string, Operator[]> {
  for (const [field, condition] of filter) {
    if (field === '$and' && Array.isArray(condition)) {
      for (const term of condition.filter(isDoc)) conjunctsOf(term, into);
      continue;
    }
    const operators = into.get(field) ?? [];
    operators.push(...operatorsOf(condition));
    into.set(field, operators);
  }
  return into;
}

/** Undefined if no operator can use an index. */
export function lowerField(
  paths: Pick<FieldPaths, 'direct' | 'inArrays'>,
  operators: readonly Operator[],
  isCollated: boolean,
): Filter | undefined {
  const terms: Term[] = [];
  const nullable: Filter[] = [];
  const regexTerm = regexTermOf(operators);
  if (regexTerm !== undefined) terms.push(regexTerm);
  const simple = operators.flatMap(([name, operand]): Operator[] =>
    name === '$all' && Array.isArray(operand) ? operand.map((value) => ['$eq', value]) : [[name, operand]],
  );
  for (const [name, operand] of simple) {
    const term = termOf(name, operand, isCollated);
    if (term === undefined) continue;
    const values = Array.isArray(operand) ? operand : [operand];
    if (values.every((value) => scalarOf(value) !== null)) terms.push(term);
    else
      nullable.push(
        anyOf([{ kind: 'missing', path: paths.direct }, ...[paths.direct, ...paths.inArrays].map(term)]),
      );
  }
  if (terms.length === 0) return nullable[0];
  const direct = allOf(terms.map((term) => term(paths.direct)));
  if (paths.inArrays.length === 0) return direct;
  // In an array, each operator may match a different element.
  return anyOf([direct, allOf(terms.map((term) => anyOf(paths.inArrays.map(term))))]);
}

/** Lowers the first `$regex` with a literal prefix, or else the first one. */
function regexTermOf(operators: readonly Operator[]): Term | undefined {
  const operandsOf = (wanted: string) =>
    operators.filter(([name]) => name === wanted).map(([, operand]) => operand);
  const patterns = operandsOf('$regex');
  const [options] = operandsOf('$options');
  const prefix = options === undefined && patterns.map(literalPrefix).find(Boolean);
  if (prefix) return (path) => ({ kind: 'prefix', path, prefix });
  // After `$and` is flattened, it is unknown to which of several patterns the options belong.
  if (options !== undefined && (patterns.length > 1 || typeof options !== 'string')) return undefined;
  const regex = typeof patterns[0] === 'string' ? new Regex(patterns[0]) : patterns[0];
  if (!(regex instanceof Regex)) return undefined;
  const portable = portableRegex(new Regex(regex.pattern, options || regex.flags));
  // A pattern also matches an equal stored pattern, which an item holds as an object.
  return (path) =>
    anyOf([
      { kind: 'regex', path, ...portable },
      { kind: 'type', path, type: 'object' },
    ]);
}

function termOf(name: string, operand: Value, isCollated: boolean): Term | undefined {
  if (name === '$exists') return isTruthy(operand) ? (path) => ({ kind: 'defined', path }) : undefined;
  if (name === '$in' && Array.isArray(operand)) {
    const values = operand.map((value) => scalarOf(value, isCollated));
    return values.every((value) => value !== undefined)
      ? (path) => ({ kind: 'in', path, values })
      : undefined;
  }
  const value = scalarOf(operand, isCollated);
  if (value === undefined) return undefined;
  if (name === '$eq') return (path) => ({ kind: 'equals', path, value });
  // Base64 does not keep the order of binary values.
  if (value === null || operand instanceof Binary) return undefined;
  const bound: Bound = { value, isInclusive: true };
  if (name === '$gt' || name === '$gte') return (path) => ({ kind: 'range', path, from: bound });
  return name === '$lt' || name === '$lte' ? (path) => ({ kind: 'range', path, to: bound }) : undefined;
}

/** The text with which every match of an anchored pattern starts. */
export function literalPrefix(operand: Value): string | undefined {
  const pattern = operand instanceof Regex && operand.flags === '' ? operand.pattern : operand;
  if (typeof pattern !== 'string' || pattern.includes('|')) return undefined;
  return /^\^([\w ,:/@-]+)(?![*?{(\\])/.exec(pattern)?.[1];
}
