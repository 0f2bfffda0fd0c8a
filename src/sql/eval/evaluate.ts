/**
 * Compiles expressions to closures. A closure computes a value from a `Frame`, whose numbered *frame slots*
 * hold the current item, the other aliases, group keys and aggregates. The `Binder` assigns the slots.
 *
 * Undefined is the language's "no value". An operand of the wrong type gives undefined, and AND, OR and NOT
 * use three-valued logic.
 *
 * No query may block the event loop. A very large expression is therefore compiled bottom-up in generators
 * (`…Steps`). At run time, an expensive operation goes through `frame.work` with the id of its call *site*,
 * which may defer it: see `long-work.ts`.
 */

import {
  assert,
  finish,
  isJsonObject,
  isNumeric,
  type Json,
  type Steps,
  unreachable,
} from '../../base/index.ts';
import {
  elementOf,
  emptyObject,
  isInheritedName,
  isPrimitive,
  memberOf,
  type Value,
} from '../../scan/index.ts';
import type { Binder, Evaluator, Frame } from '../binder/binder.ts';
import { faultOfCall } from '../binder/call-faults.ts';
import { pathOf } from '../binder/document-path.ts';
import { ITEM_SLOT } from '../binder/frame-layout.ts';
import { isLiteral } from '../binder/literal.ts';
import { withPath } from '../binder/touched-paths.ts';
import { lastPrepared } from '../functions/built-in-function.ts';
import { findFunction } from '../functions/function-table.ts';
import {
  type ArrayNode,
  type BinaryNode,
  type CallNode,
  type ConstantNode,
  type Expression,
  type InNode,
  type LikeNode,
  type LogicalNode,
  type NameNode,
  partsOf,
  type UnaryNode,
} from '../syntax/syntax.ts';
import { isAggregateName } from './aggregates.ts';
import { NO_ENVIRONMENT } from './environment.ts';
import { callOf, onceInExecution, userCallOf } from './function-call.ts';
import { compileLike, likeEffort, likeSteps, matchesLike } from './like-pattern.ts';
import { EFFORT_OF_LARGE, LATER, LongWork } from './long-work.ts';
import { finiteOnly } from './non-finite.ts';
import {
  compileBetween,
  compileBinary,
  compileCalculation,
  isArithmetic,
  isEqual,
  negate,
} from './operators.ts';
import { NO_FUNCTIONS } from './user-functions.ts';

/** Whether a row is kept: the expression is exactly true. */
export type Predicate = (frame: Frame) => boolean;

/**
 * Compiles a tree to a closure, once per query text, so that rows need no name lookups. Folds expressions
 * that use no row and no parameter. @throws DatabaseError `BadRequest` for unknown names and functions, wrong
 * argument counts, and constructs that cannot be executed.
 */
export function compileExpression(expression: Expression, binder: Binder): Evaluator {
  const prepared = binder.preparedOf(expression);
  if (prepared !== undefined) return prepared;
  binder.steps.add();
  if (expression.kind === 'constant') return always(expression.value);
  const array = expression.kind === 'array' ? arrayInText(expression) : undefined;
  // All rows can share the array, because values are never mutated.
  if (array !== undefined) return array;
  const evaluator = compileNode(expression, binder);
  if (!isLiteral(expression)) return evaluator;
  const frame = frameOfText();
  const value = frame.work.attempt(() => evaluator(frame));
  // An expensive or possibly large constant is evaluated once per execution instead. There it can yield, its
  // memory is accounted for, and the query cache does not retain it.
  if (value === LATER || frame.work.effort > EFFORT_OF_LARGE) return onceInExecution(evaluator, binder);
  return always(value);
}

// A function of its own, so that the closure keeps nothing else alive.
function always(value: Value): Evaluator {
  return () => value;
}

/** A frame for constant folding: it has no row and no parameters. */
function frameOfText(): Frame {
  const work = new LongWork();
  return { slots: [], parameters: [], environment: NO_ENVIRONMENT, functions: NO_FUNCTIONS, work };
}

/** Like `compileExpression`, but yields between the parts of a large expression in a long query. */
export function* expressionSteps(expression: Expression, binder: Binder): Steps<Evaluator> {
  const isPrepared = binder.preparedOf(expression) !== undefined;
  const size = binder.isPiecemeal && !isPrepared ? binder.sizeOf(expression) : 0;
  if (size > LONG_LIST) yield;
  if (size > AT_ONCE_MAX) yield* prepareSteps(expression, binder);
  return compileExpression(expression, binder);
}

/** Expressions with up to this many nodes are compiled without yielding. */
const AT_ONCE_MAX = 32;
/** The number of constants that cost as much to compile as one other node. */
const CONSTANTS_LIKE_PART = 32;
/** A pass over more nodes than this gets a time slice of its own. */
const LONG_LIST = 2_048;

/**
 * Compiles an expression bottom-up, so that each step finds its children compiled and stays short. Skips
 * aggregate calls, which compile their operands in another context, and group keys, which compile none.
 */
function* prepareSteps(expression: Expression, binder: Binder): Steps<void> {
  if (expression.kind === 'subquery') binder.prepare(expression, yield* binder.subquerySteps(expression));
  else if (!isCompiledAsOne(expression, binder)) {
    const parts = compiledPartsOf(expression, binder);
    for (let place = 0; place < parts.length; place++) {
      const part = parts[place] as Expression;
      if (part.kind === 'constant') binder.steps.add(place % CONSTANTS_LIKE_PART === 0 ? 1 : 0);
      else if (binder.sizeOf(part) > AT_ONCE_MAX) yield* prepareSteps(part, binder);
      else binder.prepare(part, compileExpression(part, binder));
      if (binder.steps.isDue()) yield;
    }
    // Compiling a long list takes a few more passes over it.
    binder.steps.add(Math.floor(parts.length / CONSTANTS_LIKE_PART));
    if (binder.steps.isDue()) yield;
    binder.prepare(expression, compileExpression(expression, binder));
    // The parent node will walk the whole list again.
    if (parts.length > LONG_LIST) yield;
  }
}

/** The subexpressions to compile before the expression itself. */
function compiledPartsOf(expression: Expression, binder: Binder): readonly Expression[] {
  if (expression.kind !== 'binary' || !isArithmetic(expression.operator)) return partsOf(expression);
  const { first, rest } = chainOf(expression, binder);
  return [first, ...rest.map(({ right }) => right)];
}

function isCompiledAsOne(expression: Expression, binder: Binder): boolean {
  if (expression.kind === 'call' && !expression.isUserDefined && isAggregateName(expression.name))
    return true;
  return binder.groupKeySlot(expression) !== undefined;
}

/**
 * As `compileExpression`, for conditions; false and undefined need not be told apart, so terms may be
 * skipped.
 */
export function compilePredicate(expression: Expression, binder: Binder): Predicate {
  return finish(predicateSteps(expression, binder));
}

export function* predicateSteps(expression: Expression, binder: Binder): Steps<Predicate> {
  if (expression.kind !== 'logical') {
    const evaluator = yield* expressionSteps(expression, binder);
    return (frame) => evaluator(frame) === true;
  }
  const terms: Predicate[] = [];
  for (const term of expression.terms) {
    terms.push(yield* predicateSteps(term, binder));
    if (binder.steps.isDue()) yield;
  }
  if (expression.operator === 'AND') {
    return (frame) => {
      for (const term of terms) if (!term(frame)) return false;
      return true;
    };
  }
  return (frame) => {
    for (const term of terms) if (term(frame)) return true;
    return false;
  };
}

function compileNode(expression: Exclude<Expression, ConstantNode>, binder: Binder): Evaluator {
  const key = binder.groupKeySlot(expression);
  // A literal key may be part of a larger constant, which is folded before any group exists.
  if (key !== undefined && !isLiteral(expression)) return (frame) => frame.slots[key];
  switch (expression.kind) {
    case 'parameter': {
      const slot = binder.layout.parameterSlot(expression.name);
      return (frame) => frame.parameters[slot];
    }
    case 'name': {
      if (isInfinite(expression, binder)) return always(Number(expression.name));
      const slot = binder.slotOf(expression.name, expression.location);
      if (slot === ITEM_SLOT) binder.touched = undefined;
      return (frame) => frame.slots[slot];
    }
    case 'member': {
      const { touched } = binder;
      const object = compileExpression(expression.object, binder);
      const path = pathOf(expression, { has: (name) => binder.isItem(name) });
      // Compiling `object` recorded all of it as read, but only this member is.
      if (path !== undefined) binder.touched = withPath(touched, path);
      return compileMember(object, expression.name);
    }
    case 'element':
      if (!isPlainIndex(expression.index)) {
        const message = "The specified query includes 'member indexer' which is currently not supported.";
        binder.faults.report({ code: 'SC2990', message, location: expression.span });
      }
      return compileElement(
        compileExpression(expression.object, binder),
        compileExpression(expression.index, binder),
      );
    case 'unary':
      return compileUnary(expression, binder);
    case 'binary':
      return isArithmetic(expression.operator)
        ? compileChain(expression, binder)
        : compileBinary(
            expression.operator,
            compileExpression(expression.left, binder),
            compileExpression(expression.right, binder),
            binder,
          );
    case 'logical':
      return compileLogical(expression, binder);
    case 'conditional': {
      const condition = compileExpression(expression.condition, binder);
      const whenTrue = compileExpression(expression.whenTrue, binder);
      const otherwise = compileExpression(expression.otherwise, binder);
      return (frame) => (condition(frame) === true ? whenTrue(frame) : otherwise(frame));
    }
    case 'in':
      return negate(compileIn(expression, binder), expression.negated);
    case 'between': {
      const operand = compileExpression(expression.operand, binder);
      const low = compileExpression(expression.low, binder);
      const high = compileExpression(expression.high, binder);
      return negate(compileBetween(operand, low, high), expression.negated);
    }
    case 'like':
      return negate(compileLikeNode(expression, binder), expression.negated);
    case 'call':
      return compileCall(expression, binder);
    case 'array':
      return compileArray(expression.elements, binder);
    case 'object':
      return compileObject(expression.members, binder);
    case 'subquery':
      return finish(binder.subquerySteps(expression));
    default:
      return unreachable(expression);
  }
}

/** A left-to-right arithmetic chain: the `first` operand, then each operator with its right operand. */
interface Chain {
  readonly first: Expression;
  readonly rest: readonly BinaryNode[];
}

/** Flattens `a + b - c` leftwards, and stops at a part that is already compiled or is a group key. */
function chainOf(last: BinaryNode, binder: Binder): Chain {
  const rest = [last];
  let first = last.left;
  while (first.kind === 'binary' && isArithmetic(first.operator)) {
    if (binder.preparedOf(first) !== undefined || binder.groupKeySlot(first) !== undefined) break;
    rest.push(first);
    first = first.left;
  }
  return { first, rest: rest.reverse() };
}

function compileChain(last: BinaryNode, binder: Binder): Evaluator {
  const { first, rest } = chainOf(last, binder);
  const start = compileExpression(first, binder);
  const steps = rest.map(({ operator, right }) => ({ operator, operand: compileExpression(right, binder) }));
  const [only] = steps;
  if (only !== undefined && steps.length === 1)
    return compileBinary(only.operator, start, only.operand, binder);
  binder.steps.add(steps.length - 1);
  return compileCalculation(start, steps);
}

function compileMember(object: Evaluator, name: string): Evaluator {
  if (isInheritedName(name)) return (frame) => memberOf(object(frame), name);
  return (frame) => {
    const value = object(frame);
    return isJsonObject(value) ? value[name] : undefined;
  };
}

/** Whether the index is a number, a string or a parameter: the service accepts nothing else. */
function isPlainIndex(index: Expression): boolean {
  if (index.kind === 'parameter') return true;
  if (index.kind === 'unary' && index.operator === '-') return index.operand.kind === 'constant';
  return index.kind === 'constant' && (isNumeric(index.value) || typeof index.value === 'string');
}

function compileElement(object: Evaluator, index: Evaluator): Evaluator {
  return (frame) => {
    const value = object(frame);
    const key = index(frame);
    if (typeof key === 'string') return memberOf(value, key);
    return typeof key === 'number' ? elementOf(value, key) : undefined;
  };
}

function compileUnary(node: UnaryNode, binder: Binder): Evaluator {
  const operand = compileExpression(node.operand, binder);
  // The operand may be a bigint. These operators preserve it, unless `evaluate` converts it to a double.
  const ofNumber = (evaluate: (x: number) => number): Evaluator => {
    return (frame) => {
      const x = operand(frame);
      return isNumeric(x) ? evaluate(x as number) : undefined;
    };
  };
  switch (node.operator) {
    case 'NOT':
      return negate(operand, true);
    case '-':
      return ofNumber((x) => -x);
    case '+':
      return ofNumber((x) => x);
    case '~':
      return ofNumber((x) => ~Number(x));
    default:
      return unreachable(node.operator);
  }
}

function compileLogical(node: LogicalNode, binder: Binder): Evaluator {
  const terms = node.terms.map((term) => compileExpression(term, binder));
  // One term with this value decides: false for AND, true for OR.
  const decisive = node.operator === 'OR';
  return (frame) => {
    let isKnown = true;
    for (const term of terms) {
      const value = term(frame);
      if (value === decisive) return decisive;
      if (value !== !decisive) isKnown = false;
    }
    return isKnown ? !decisive : undefined;
  };
}

function compileIn(node: InNode, binder: Binder): Evaluator {
  const operand = compileExpression(node.operand, binder);
  const values = node.items.length > 4 ? constantsOf(node.items) : undefined;
  if (values !== undefined) {
    const constants = new Set(values);
    return (frame) => {
      const value = operand(frame);
      return value === undefined ? undefined : isPrimitive(value) && constants.has(value);
    };
  }
  const items = node.items.map((item) => compileExpression(item, binder));
  const site = binder.layout.newSite();
  return (frame) => {
    const value = operand(frame);
    if (value === undefined) return undefined;
    for (const item of items) {
      const candidate = item(frame);
      if (candidate !== undefined && isEqual(value, candidate, site, frame) === true) return true;
    }
    return false;
  };
}

function compileLikeNode(node: LikeNode, binder: Binder): Evaluator {
  const operand = compileExpression(node.operand, binder);
  const pattern = compileExpression(node.pattern, binder);
  const prepare = lastPrepared((text: string) => compileLike(text, node.escape));
  const site = binder.layout.newSite();
  return (frame) => {
    const text = operand(frame);
    const patternText = pattern(frame);
    if (typeof text !== 'string' || typeof patternText !== 'string') return undefined;
    const prepared = prepare(patternText);
    if (prepared === undefined) return undefined;
    return frame.work.valueOf(
      site,
      likeEffort(prepared, text),
      () => matchesLike(prepared, text),
      () => likeSteps(prepared, text),
    );
  };
}

function compileCall(node: CallNode, binder: Binder): Evaluator {
  const [first] = node.operands;
  const aggregate = binder.aggregateSlot(node, () => {
    assert(first !== undefined, 'the binder checks the argument count first');
    return compileExpression(first, binder);
  });
  if (aggregate !== undefined) return (frame) => frame.slots[aggregate];
  if (node.isUserDefined) {
    binder.calls.userDefined++;
    const { name } = node;
    const operands = node.operands.map((operand) => finiteOnly(compileExpression(operand, binder)));
    return userCallOf(name, operands, binder.layout.newSite());
  }
  const found = findFunction(node.name);
  const operands = node.operands.map((operand) => compileExpression(operand, binder));
  const fault = faultOfCall(node, found, (place) => {
    const frame = frameOfText();
    const options = frame.work.attempt(() => operands[place]?.(frame));
    // Expensive options are checked at run time instead, like those in parameters.
    return options === LATER ? undefined : options;
  });
  if (fault !== undefined) binder.faults.report(fault);
  if (found === undefined || fault !== undefined) return () => undefined;
  binder.calls[found.volatility]++;
  const paths = node.operands.map((operand) => pathOf(operand, { has: (name) => binder.isItem(name) }));
  const evaluator = callOf(found, operands, { paths }, binder.layout.newSite());
  // A call that is constant per execution is cached; one of literals alone is folded by the caller.
  return isLiteral(node, 'execution') && !isLiteral(node) ? onceInExecution(evaluator, binder) : evaluator;
}

/** Whether the name is the constant `NaN` or `Infinity`, and not an alias. */
function isInfinite({ name }: NameNode, binder: Binder): boolean {
  return (name === 'NaN' || name === 'Infinity') && !binder.isKnown(name);
}

/** Compiles an array whose elements are all literals; undefined for any other. */
function arrayInText({ elements }: ArrayNode): Evaluator | undefined {
  const constants = constantsOf(elements);
  if (constants === undefined) return undefined;
  const array = constants.includes(undefined) ? constants.filter((value) => value !== undefined) : constants;
  return always(array as Json[]);
}

function compileArray(list: readonly Expression[], binder: Binder): Evaluator {
  const elements = list.map((element) => compileExpression(element, binder));
  return (frame) => {
    const array: Json[] = [];
    for (const element of elements) {
      const value = element(frame);
      if (value !== undefined) array.push(value);
    }
    return array;
  };
}

/** The values of the list, if all its elements are literals. */
function constantsOf(list: readonly Expression[]): ConstantNode['value'][] | undefined {
  const values: ConstantNode['value'][] = [];
  for (const item of list) {
    const isNegative = item.kind === 'unary' && item.operator === '-';
    const literal = isNegative ? item.operand : item;
    if (literal.kind !== 'constant') return undefined;
    if (!isNegative) values.push(literal.value);
    else if (isNumeric(literal.value)) values.push(-(literal.value as number));
    else return undefined;
  }
  return values;
}

function compileObject(
  members: readonly { readonly name: string; readonly value: Expression }[],
  binder: Binder,
): Evaluator {
  const compiled = members.map(({ name, value }) => ({ name, evaluate: compileExpression(value, binder) }));
  return (frame) => {
    const object = emptyObject();
    for (const { name, evaluate } of compiled) {
      const value = evaluate(frame);
      if (value !== undefined) object[name] = value;
    }
    return object;
  };
}
