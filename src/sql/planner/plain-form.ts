/** Spellings of a filter that query builders write, and the plain ones that the planner knows. */
import { indexedExpressions } from '../syntax/indexed-expressions.ts';
import type { BinaryNode, BinaryOperator, Expression, SubqueryNode } from '../syntax/syntax.ts';

/** Each is undefined for the same operands as its opposite. */
const OPPOSITES: Readonly<Partial<Record<BinaryOperator, BinaryOperator>>> = {
  '!=': '=',
  '<': '>=',
  '<=': '>',
  '>': '<=',
  '>=': '<',
};

/** An expression that is true for exactly the same rows. Only its outermost operator is made plain. */
export function plainForm(written: Expression): Expression {
  let plain = written;
  for (let next = simpler(plain); next !== undefined; next = simpler(plain)) plain = next;
  return plain;
}

function simpler(node: Expression): Expression | undefined {
  // The index of a computed property answers its definition as it is spelled.
  if (indexedExpressions.has(node)) return undefined;
  switch (node.kind) {
    case 'unary':
      return node.operator === 'NOT' ? opposite(node.operand) : undefined;
    case 'binary':
      if (node.operator === '??') return is(node.right, false) ? node.left : undefined;
      return node.operator === '=' ? withoutTruthValue(node) : undefined;
    case 'conditional':
      return is(node.whenTrue, true) && is(node.otherwise, false) ? node.condition : undefined;
    case 'call': {
      const [condition, whenTrue, otherwise] = node.operands;
      const isChoice = !node.isUserDefined && node.name.toUpperCase() === 'IIF';
      return isChoice && is(whenTrue, true) && is(otherwise, false) ? condition : undefined;
    }
    default:
      return undefined;
  }
}

function is(node: Expression | undefined, value: boolean): boolean {
  return node?.kind === 'constant' && node.value === value;
}

function not(operand: Expression): Expression {
  return { kind: 'unary', operator: 'NOT', operand };
}

/** What is true where `node` is false; undefined if only NOT says that. */
function opposite(node: Expression): Expression | undefined {
  if (indexedExpressions.has(node)) return undefined;
  switch (node.kind) {
    case 'unary':
      return node.operator === 'NOT' ? node.operand : undefined;
    case 'logical':
      return { ...node, operator: node.operator === 'AND' ? 'OR' : 'AND', terms: node.terms.map(not) };
    case 'binary': {
      const operator = OPPOSITES[node.operator];
      return operator && { ...node, operator };
    }
    case 'in':
    case 'between':
    case 'like':
      return node.negated ? { ...node, negated: false } : undefined;
    default:
      return undefined;
  }
}

/** `test = true` and `test = false`. A comparison of a property is plain as it is. */
function withoutTruthValue({ left, right }: BinaryNode): Expression | undefined {
  const [test, value] = left.kind === 'constant' ? [right, left] : [left, right];
  if (test.kind === 'name' || test.kind === 'member' || test.kind === 'element') return undefined;
  return is(value, true) ? test : is(value, false) ? not(test) : undefined;
}

/** Whether `0 operator n` is false. */
const EXCLUDES_ZERO: Readonly<Partial<Record<BinaryOperator, (n: number) => boolean>>> = {
  '=': (n) => n !== 0,
  '!=': (n) => n === 0,
  '>': (n) => n >= 0,
  '>=': (n) => n > 0,
  '<': (n) => n <= 0,
  '<=': (n) => n < 0,
};

/** The EXISTS that a comparison such as `ARRAY_LENGTH(ARRAY(SELECT …)) > 0` implies. */
export function impliedExists({ operator, left, right }: BinaryNode): SubqueryNode | undefined {
  const [length, limit] = left.kind === 'constant' ? [right, left] : [left, right];
  if (length.kind !== 'call' || length.isUserDefined || length.name.toUpperCase() !== 'ARRAY_LENGTH')
    return undefined;
  const [rows] = length.operands;
  if (rows?.kind !== 'subquery' || rows.form !== 'ARRAY') return undefined;
  if (limit.kind !== 'constant' || typeof limit.value !== 'number') return undefined;
  // `n < 0` is `0 < -n`.
  const excludesZero = EXCLUDES_ZERO[operator]?.(length === left ? limit.value : -limit.value);
  return excludesZero ? { ...rows, form: 'EXISTS' } : undefined;
}
