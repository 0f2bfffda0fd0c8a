/**
 * Analyzes a WHERE expression into a `Condition`: the parts of it that an index could answer.
 *
 * It matches patterns in which a property of the item meets a *literal*: here, any expression that is the
 * same for all rows, such as a parameter. `c.n > @low` becomes `compare`, and `STARTSWITH(c.s, 'a')` becomes
 * `prefix`. Any other test of a single property, such as `c.n % 2 = 0`, becomes `values`, which is tried on
 * each distinct value in the index.
 *
 * The rest is `opaque`: the item must be read. An opaque condition may carry a weaker one, `narrowed`, that
 * an index can answer. Which indexes exist is not known here; `plan.ts` binds the result to them.
 */

import { finish, type Steps } from '../../base/index.ts';
import { ARRAY_ELEMENT, GEOMETRY_CELLS, type PathSegment, TEXT_WORDS } from '../../index/index.ts';
import { type IndexedPath, indexedPath } from '../../scan/index.ts';
import type { Binder, Evaluator, Frame } from '../binder/binder.ts';
import { onlyPathIn } from '../binder/column-paths.ts';
import { type DocumentPath, pathOf } from '../binder/document-path.ts';
import { isFalse, isLiteral } from '../binder/literal.ts';
import { compileExpression, compilePredicate } from '../eval/evaluate.ts';
import { likePrefix } from '../eval/like-pattern.ts';
import { indexedExpressions } from '../syntax/indexed-expressions.ts';
import { type CallNode, type Expression, forEachPart, type LikeNode } from '../syntax/syntax.ts';
import { needsItemInAzure, readsClock } from './azure-access.ts';
import { findCaseless } from './caseless-condition.ts';
import { candidatesOf, isOfComputed } from './computed-condition.ts';
import type { Comparison, Condition, PrefixCondition, TypeCheck, ValuesCondition } from './condition.ts';
import { existsSteps, type PathNames } from './element-condition.ts';
import { impliedExists, plainForm } from './plain-form.ts';

const MIRRORED = { '=': '=', '<': '>', '<=': '>=', '>': '<', '>=': '<=' } as const satisfies Record<
  Comparison,
  Comparison
>;

const TYPE_CHECKS: Readonly<Record<string, TypeCheck>> = {
  IS_DEFINED: 'defined',
  IS_NULL: 'null',
  IS_BOOL: 'boolean',
  IS_BOOLEAN: 'boolean',
  IS_NUMBER: 'number',
  IS_STRING: 'string',
  IS_ARRAY: 'array',
  IS_OBJECT: 'object',
};

const OPAQUE: Condition = { kind: 'opaque' };

/** The indexed path of a property or array element. Undefined for the whole item, which has no index. */
function propertyPath(expression: Expression, names: PathNames): IndexedPath | undefined {
  const computed = indexedExpressions.get(expression);
  if (computed !== undefined && names.get(computed.alias)?.length === 0) return indexedPath([computed.name]);
  const members: string[] = [];
  let node = expression;
  for (; node.kind === 'member'; node = node.object) members.push(node.name);
  const base = node.kind === 'name' ? names.get(node.name) : undefined;
  if (base === undefined || base.length + members.length === 0) return undefined;
  return indexedPath([...base, ...members.reverse()]);
}

/** For `items[0].name`, the path shared by all elements: indexes do not record array positions. */
function placedPath(expression: Expression, names: PathNames): IndexedPath | undefined {
  const steps: PathSegment[] = [];
  let node = expression;
  for (; node.kind === 'member' || node.kind === 'element'; node = node.object) {
    if (node.kind === 'member') steps.push(node.name);
    else if (node.index.kind === 'constant') steps.push(ARRAY_ELEMENT);
    else return undefined;
  }
  const base = node.kind === 'name' ? names.get(node.name) : undefined;
  return base && steps.length > 0 ? indexedPath([...base, ...steps.reverse()]) : undefined;
}

/** The path of a property of the item itself. */
function itemPath(expression: Expression, names: PathNames): DocumentPath | undefined {
  return pathOf(expression, itemsAmong(names));
}

function itemsAmong(names: PathNames): Pick<ReadonlySet<string>, 'has'> {
  return { has: (name) => names.get(name)?.length === 0 };
}

function isComparison(operator: string): operator is Comparison {
  return Object.hasOwn(MIRRORED, operator);
}

/** `names` maps the aliases of the item, and of the elements of its arrays, to their paths. */
export function findCondition(expression: Expression, names: PathNames, binder: Binder): Condition {
  return finish(conditionSteps(expression, names, binder));
}

export function* conditionSteps(written: Expression, names: PathNames, binder: Binder): Steps<Condition> {
  const expression = plainForm(written);
  const exists = expression.kind === 'binary' ? impliedExists(expression) : expression;
  if (exists?.kind === 'subquery') {
    const find = (where: Expression, inner: PathNames) => conditionSteps(where, inner, binder);
    const narrowed = yield* existsSteps(exists, names, find);
    return narrowed === undefined ? OPAQUE : exists === expression ? narrowed : { kind: 'opaque', narrowed };
  }
  if (expression.kind !== 'logical' || isLiteral(expression, 'execution'))
    return findOne(expression, names, binder);
  const kind = expression.operator === 'AND' ? 'and' : 'or';
  const terms: Condition[] = [];
  for (const term of expression.terms) {
    binder.steps.add();
    const found = yield* conditionSteps(term, names, binder);
    // Flatten nested terms of the same kind, such as the two bounds of BETWEEN.
    if (found.kind === kind) for (const one of found.terms) terms.push(one);
    else terms.push(found);
    if (binder.steps.isDue()) yield;
  }
  return { kind, terms };
}

/** The condition for any expression except AND and OR. */
function findOne(expression: Expression, names: PathNames, binder: Binder): Condition {
  const lookUp = findLookUp(expression, names, binder);
  const isKnown = lookUp.kind !== 'opaque' || lookUp.narrowed !== undefined;
  let found = isKnown ? lookUp : findTested(expression, names, binder);
  if (!isKnown && needsItemInAzure(expression)) found = { ...found, needsItemInAzure: true };
  else if (isKnown && isOfComputed(found)) found = candidatesOf(found);
  if (binder.calls.stable > 0 && found.kind !== 'fixed' && readsClock(expression))
    found = { ...found, needsItemInAzure: true };
  // Long queries have no `LastAccess`, the only user of `isOfText`.
  return binder.isPiecemeal || hasParameters(expression) ? found : { ...found, isOfText: true };
}

/** For an expression that no index range answers: a test of each indexed value, or a caseless lookup. */
function findTested(expression: Expression, names: PathNames, binder: Binder): Condition {
  const narrowed = findCaseless(expression, (node) => propertyPath(node, names), binder);
  return (
    findValues(expression, names, binder, narrowed) ?? (narrowed ? { kind: 'opaque', narrowed } : OPAQUE)
  );
}

function hasParameters(expression: Expression): boolean {
  let isFound = false;
  forEachPart(expression, (node) => {
    if (node.kind === 'parameter') isFound = true;
  });
  return isFound;
}

/** A condition that depends only on the value of one property; undefined for any other. */
function findValues(
  expression: Expression,
  names: PathNames,
  binder: Binder,
  within: ValuesCondition['within'],
): ValuesCondition | undefined {
  const property = onlyPathIn(expression, itemsAmong(names));
  // A range of computed values says nothing about the values of the property that they derive from.
  if (property === undefined || (within !== undefined && isOfComputed(within))) return undefined;
  const holds = compilePredicate(expression, binder);
  return { kind: 'values', path: indexedPath(property), property, holds, within };
}

/** The index lookup that answers the expression; opaque if there is none. */
function findLookUp(expression: Expression, names: PathNames, binder: Binder): Condition {
  if (isLiteral(expression, 'execution'))
    return { kind: 'fixed', value: compileExpression(expression, binder) };
  const flag = expression.kind === 'name' ? undefined : propertyPath(expression, names);
  if (flag !== undefined) return { kind: 'compare', path: flag, operator: '=', value: () => true };
  switch (expression.kind) {
    case 'unary': {
      if (expression.operator !== 'NOT') return OPAQUE;
      const { operand } = expression;
      if (operand.kind === 'call') return findNegated(findCall(operand, names, binder));
      const path = propertyPath(operand, names);
      return path === undefined ? OPAQUE : { kind: 'compare', path, operator: '=', value: () => false };
    }
    case 'binary':
      return findComparison(expression.operator, expression.left, expression.right, names, binder);
    case 'in': {
      const whole = propertyPath(expression.operand, names);
      const path = whole ?? placedPath(expression.operand, names);
      if (
        path === undefined ||
        expression.negated ||
        !expression.items.every((item) => isLiteral(item, 'execution'))
      )
        return OPAQUE;
      const values = expression.items.map((item) => compileExpression(item, binder));
      const found: Condition = { kind: 'in', path, values };
      return whole === undefined ? { kind: 'opaque', narrowed: found } : found;
    }
    case 'between':
      if (expression.negated) return OPAQUE;
      return {
        kind: 'and',
        terms: [
          findComparison('>=', expression.operand, expression.low, names, binder),
          findComparison('<=', expression.operand, expression.high, names, binder),
        ],
      };
    case 'like':
      return findLike(expression, names, binder);
    case 'call':
      return findCall(expression, names, binder);
    default:
      return OPAQUE;
  }
}

/**
 * Negates a type check, which is never undefined. Not for array elements: one says nothing about the others.
 */
function findNegated(condition: Condition): Condition {
  if (condition.kind !== 'type' || condition.path.segments.includes(ARRAY_ELEMENT)) return OPAQUE;
  return { ...condition, isNegated: true };
}

function findComparison(
  operator: string,
  left: Expression,
  right: Expression,
  names: PathNames,
  binder: Binder,
): Condition {
  if (!isComparison(operator)) return OPAQUE;
  const near = findNear(operator, left, right, names, binder);
  if (near !== undefined) return near;
  const isTurned = isLiteral(left, 'execution');
  const [property, literal] = isTurned ? [right, left] : [left, right];
  const whole = propertyPath(property, names);
  const path = whole ?? placedPath(property, names);
  if (path === undefined || !isLiteral(literal, 'execution')) return OPAQUE;
  const value = compileExpression(literal, binder);
  const found: Condition = {
    kind: 'compare',
    path,
    operator: isTurned ? MIRRORED[operator] : operator,
    value,
  };
  return whole === undefined ? { kind: 'opaque', narrowed: found } : found;
}

/** A pattern that is known only at execution may turn out to be a plain prefix, or to begin with one. */
function findLike(node: LikeNode, names: PathNames, binder: Binder): Condition {
  const path = propertyPath(node.operand, names);
  if (path === undefined || node.negated || !isLiteral(node.pattern, 'execution')) return OPAQUE;
  const pattern = compileExpression(node.pattern, binder);
  const beginning = (frame: Frame) => {
    const text = pattern(frame);
    return typeof text === 'string' ? likePrefix(text, node.escape) : undefined;
  };
  const prefix: PrefixCondition = { kind: 'prefix', path, value: (frame) => beginning(frame)?.prefix };
  const matching = () =>
    findValues(node, names, binder, prefix) ?? ({ kind: 'opaque', narrowed: prefix } as const);
  if (node.pattern.kind === 'constant') {
    const { value } = node.pattern;
    return typeof value === 'string' && likePrefix(value, node.escape).isWhole ? prefix : matching();
  }
  const isWhole = (expected: boolean): Condition => {
    return { kind: 'fixed', value: (frame) => beginning(frame)?.isWhole === expected };
  };
  const whole: Condition = { kind: 'and', terms: [isWhole(true), prefix] };
  return { kind: 'or', terms: [whole, { kind: 'and', terms: [isWhole(false), matching()] }] };
}

function findCall(call: CallNode, names: PathNames, binder: Binder): Condition {
  const meeting = findMeeting(call, names, binder);
  if (meeting !== undefined) return meeting;
  const [first] = call.operands;
  if (first === undefined || call.isUserDefined) return OPAQUE;
  const path = propertyPath(first, names);
  const name = call.name.toUpperCase();
  if (path === undefined) return findEquivalent(name, call.operands, names, binder);
  const type = Object.hasOwn(TYPE_CHECKS, name) ? TYPE_CHECKS[name] : undefined;
  if (type !== undefined) return { kind: 'type', path, type, isNegated: false };
  if (name.startsWith('FULLTEXTCONTAINS')) return findWords(call, names, binder);
  if (name.startsWith('ARRAY_CONTAINS')) return findContains(call, path, binder);
  return findEquivalent(name, call.operands, names, binder);
}

/**
 * Recognizes calls that are equivalent to a prefix, an equality or IN: `STARTSWITH(path, text)`,
 * `STRINGEQUALS` with its operands in either order, and `ARRAY_CONTAINS(array, path)`. Their third operand
 * must be absent or `false`.
 */
function findEquivalent(
  name: string,
  [first, second, flag, ...others]: readonly Expression[],
  names: PathNames,
  binder: Binder,
): Condition {
  if (first === undefined || second === undefined || others.length > 0 || !isFalse(flag)) return OPAQUE;
  const isTurned = isLiteral(first, 'execution');
  const [property, literal] = isTurned ? [second, first] : [first, second];
  const path = propertyPath(property, names);
  if (path === undefined || !isLiteral(literal, 'execution')) return OPAQUE;
  const value = compileExpression(literal, binder);
  if (name === 'STARTSWITH' && !isTurned) return { kind: 'prefix', path, value };
  if (name === 'ARRAY_CONTAINS' && isTurned) return { kind: 'among', path, array: value };
  if (name !== 'STRINGEQUALS') return OPAQUE;
  const text: Evaluator = (frame) => {
    const found = value(frame);
    return typeof found === 'string' ? found : undefined;
  };
  return { kind: 'compare', path, operator: '=', value: text };
}

/** `ARRAY_CONTAINS(array, value[, isPartial])`, and whether an array has any or all of several values. */
function findContains(call: CallNode, array: IndexedPath, binder: Binder): Condition {
  const [, first, isPartial, ...others] = call.operands;
  const name = call.name.toUpperCase();
  const elements: readonly PathSegment[] = [...array.segments, ARRAY_ELEMENT];
  const equals = (value: Expression): Condition => {
    if (!isLiteral(value, 'execution')) return OPAQUE;
    return {
      kind: 'compare',
      path: indexedPath(elements),
      operator: '=',
      value: compileExpression(value, binder),
    };
  };
  if (first === undefined) return OPAQUE;
  if (name === 'ARRAY_CONTAINS') {
    if (isFalse(isPartial)) return equals(first);
    return others.length > 0 ? OPAQUE : findPartly(first, elements, binder);
  }
  if (name !== 'ARRAY_CONTAINS_ANY' && name !== 'ARRAY_CONTAINS_ALL') return OPAQUE;
  const terms = call.operands.slice(1).map(equals);
  // Not exact: these functions treat undefined values differently from `=`.
  return { kind: 'opaque', narrowed: { kind: name === 'ARRAY_CONTAINS_ANY' ? 'or' : 'and', terms } };
}

/**
 * A partial match of `ARRAY_CONTAINS`. Not exact, because the index may find each member in another element.
 */
function findPartly(sought: Expression, elements: readonly PathSegment[], binder: Binder): Condition {
  if (sought.kind !== 'object') return OPAQUE;
  // Among members with the same name, the last one wins.
  const members = new Map(sought.members.map((member) => [member.name, member]));
  const terms = [...members.values()].flatMap(({ name, value }): Condition[] => {
    if (!isLiteral(value, 'execution') || value.kind === 'object' || value.kind === 'array') return [];
    const path = indexedPath([...elements, name]);
    const found = compileExpression(value, binder);
    // A member whose value is undefined is dropped from the object, and so matches anything.
    const isMissing: Condition = { kind: 'fixed', value: (frame) => found(frame) === undefined };
    return [{ kind: 'or', terms: [isMissing, { kind: 'compare', path, operator: '=', value: found }] }];
  });
  return terms.length === 0 ? OPAQUE : { kind: 'opaque', narrowed: { kind: 'and', terms } };
}

function findWords(call: CallNode, names: PathNames, binder: Binder): Condition {
  const [text, ...phrases] = call.operands;
  const property = text && itemPath(text, names);
  if (property === undefined || !phrases.every((phrase) => isLiteral(phrase, 'execution'))) return OPAQUE;
  return {
    kind: 'words',
    path: indexedPath([...property, TEXT_WORDS]),
    property,
    phrases: phrases.map((phrase) => compileExpression(phrase, binder)),
    isAny: call.name.toUpperCase() === 'FULLTEXTCONTAINSANY',
  };
}

/** `ST_DISTANCE(path, shape) < reach`, in any order. */
function findNear(
  operator: Comparison,
  left: Expression,
  right: Expression,
  names: PathNames,
  binder: Binder,
): Condition | undefined {
  const isTurned = operator === '>' || operator === '>=';
  const [distance, limit] = isTurned ? [right, left] : [left, right];
  if (operator === '=' || distance.kind !== 'call' || distance.name.toUpperCase() !== 'ST_DISTANCE')
    return undefined;
  if (!isLiteral(limit, 'execution')) return undefined;
  return cellsOf(distance, compileExpression(limit, binder), names, binder);
}

/** `ST_WITHIN` and `ST_INTERSECTS` both imply that the geometries share a point. */
function findMeeting(call: CallNode, names: PathNames, binder: Binder): Condition | undefined {
  const name = call.name.toUpperCase();
  if (name !== 'ST_WITHIN' && name !== 'ST_INTERSECTS') return undefined;
  return cellsOf(call, undefined, names, binder);
}

function cellsOf(
  { operands, isUserDefined }: CallNode,
  reach: Evaluator | undefined,
  names: PathNames,
  binder: Binder,
): Condition | undefined {
  const [first, second] = operands;
  if (isUserDefined || first === undefined || second === undefined || operands.length !== 2) return undefined;
  const [property, shape] = itemPath(first, names) === undefined ? [second, first] : [first, second];
  const path = itemPath(property, names);
  if (path === undefined || !isLiteral(shape, 'execution')) return undefined;
  return {
    kind: 'cells',
    path: indexedPath([...path, GEOMETRY_CELLS]),
    shape: compileExpression(shape, binder),
    reach,
  };
}
