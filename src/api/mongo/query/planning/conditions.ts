/** Takes a filter apart into the conditions that an index can narrow down. */

import { WORK_PER_UNIT } from '../../../../base/index.ts';
import {
  type Doc,
  doc,
  firstName,
  isDoc,
  isIndex,
  MongoError,
  Regex,
  UNDEFINED,
  type Value,
} from '../../bson/index.ts';
import { type Context, compileExpression, Deferred } from '../../expression/index.ts';
import { isValueCondition } from '../../match/index.ts';
import type { KeyOperator } from './key-bounds.ts';
import { operatorsOf } from './lowering.ts';

export interface Condition extends KeyOperator {
  readonly field: string;
  /**
   * Conditions from one `$elemMatch` share this object. With `isOnValue` they test the element, not its
   * fields.
   */
  readonly element?: { readonly isOnValue: boolean } | undefined;
}

/** What must all hold for a document to match. */
export interface Conjunction {
  readonly conditions: Condition[];
  /** The branches of each `$or`. */
  readonly choices: Doc[][];
  /** Whether `conditions` and `choices` express the whole filter. */
  isWhole: boolean;
}

export function conjunctionOf(
  filter: Doc,
  into: Conjunction = { conditions: [], choices: [], isWhole: true },
): Conjunction {
  for (const [field, condition] of filter) {
    const branches = Array.isArray(condition) ? condition.filter(isDoc) : [];
    if (field === '$and' || (field === '$or' && branches.length === 1))
      for (const branch of branches) conjunctionOf(branch, into);
    else if (!field.startsWith('$')) addOperators(field, condition, undefined, into);
    else if (field === '$or') into.choices.push(branches);
    else if (field !== '$comment') into.isWhole = false;
  }
  return into;
}

function addOperators(
  field: string,
  condition: Value,
  element: Condition['element'],
  into: Conjunction,
): void {
  const operators = operatorsOf(condition);
  for (const [name, operand] of operators) {
    if (name === '$all' && Array.isArray(operand) && operand.length > 0) {
      for (const member of operand) addOperators(field, member, element, into);
    } else if (name === '$elemMatch' && isDoc(operand)) {
      into.isWhole = false;
      if (element?.isOnValue !== true) addElementMatch(field, operand, into);
    } else if (name === '$regex') {
      const flags = operators.find(([other]) => other === '$options')?.[1];
      const regex = operand instanceof Regex ? operand : new Regex(String(operand));
      into.conditions.push({
        field,
        name,
        operand: flags ? new Regex(regex.pattern, String(flags)) : regex,
        element,
      });
    } else if (name !== '$options') into.conditions.push({ field, name, operand, element });
  }
}

function addElementMatch(field: string, operand: Doc, into: Conjunction): void {
  const element = { isOnValue: isValueCondition(operand) };
  if (element.isOnValue) addOperators(field, operand, element, into);
  for (const [child, condition] of element.isOnValue ? [] : operand) {
    if (child.startsWith('$') || isIndex(child.split('.')[0] as string)) continue;
    addOperators(`${field}.${child}`, condition, element, into);
  }
}

const MIRRORED: Readonly<Record<string, string>> = {
  $eq: '$eq',
  $lt: '$gt',
  $lte: '$gte',
  $gt: '$lt',
  $gte: '$lte',
};

/** The filter with the conditions on fields that its `$expr` implies. It is for planning only. */
export function withImplied(filter: Doc, context: Context): Doc {
  if (!filter.has('$expr') && !filter.has('$and') && !filter.has('$or')) return filter;
  const terms = [...filter].flatMap(([name, operand]): Doc[] => {
    if ((name === '$and' || name === '$or') && Array.isArray(operand))
      return [new Map([[name, operand.filter(isDoc).map((branch) => withImplied(branch, context))]])];
    const own: Doc = new Map([[name, operand]]);
    return name === '$expr' ? [own, impliedBy(operand, context)] : [own];
  });
  return doc({ $and: terms });
}

function impliedBy(expression: Value, context: Context): Doc {
  const name = isDoc(expression) ? firstName(expression) : '';
  const operands = isDoc(expression) ? expression.get(name) : undefined;
  if (!Array.isArray(operands) || operands.length === 0 || name[0] !== '$') return new Map();
  if (name === '$and' || name === '$or')
    return new Map([[name, operands.map((one) => impliedBy(one, context))]]);
  const [left = null, right = null] = operands;
  const isMirrored = !isFieldPath(left);
  const [path, other] = isMirrored ? [right, left] : [left, right];
  const operator = isMirrored
    ? MIRRORED[name]
    : Object.hasOwn(MIRRORED, name) || name === '$in'
      ? name
      : undefined;
  const value = isFieldPath(path) && operator !== undefined ? constantOf(other, context) : undefined;
  if (value === undefined || operator === undefined) return new Map();
  // An expression compares an array as a whole, and a pattern as a value.
  const isPlain = (one: Value) => !Array.isArray(one) && !(one instanceof Regex) && one !== UNDEFINED;
  if (!(operator === '$in' ? Array.isArray(value) && value.every(isPlain) : isPlain(value))) return new Map();
  const implied = operator === '$eq' || operator === '$in' ? operator : `$_${operator.slice(1)}`;
  return new Map([[(path as string).slice(1), new Map([[implied, value]])]]);
}

function isFieldPath(value: Value): value is string {
  return typeof value === 'string' && /^\$[^$]/.test(value);
}

/** The planner cannot yield, so it leaves a longer computation to the filter. */
const CONSTANT_WORK_MAX = 8 * WORK_PER_UNIT;

/** The value of an expression that reads no document; undefined for any other, or if it fails. */
function constantOf(expression: Value, context: Context): Value | undefined {
  if (!isConstant(expression)) return undefined;
  try {
    const evaluate = compileExpression(expression, context);
    return context.evaluator
      ? context.evaluator.attempt(evaluate, doc(), [], CONSTANT_WORK_MAX)
      : evaluate(doc());
  } catch (error) {
    // The filter reports the error if a document gets that far.
    if (error instanceof MongoError || error instanceof Deferred) return undefined;
    throw error;
  }
}

function isConstant(expression: Value): boolean {
  if (typeof expression === 'string') return !/^\$([^$]|\$(ROOT|CURRENT))/.test(expression);
  if (Array.isArray(expression)) return expression.every(isConstant);
  if (!isDoc(expression) || expression.has('$literal')) return true;
  return [...expression].every(
    ([name, operand]) => !/^\$(rand|meta|getField)$/.test(name) && isConstant(operand),
  );
}
