/** The expression language of `math()`. */

import { fail } from '../errors.ts';
import { Scanner } from './scanner.ts';
import { plainNumber } from './typed-number.ts';

type Formula = (variables: readonly number[]) => number;

const LENGTH_MAX = 1_000;
const NAMES = [
  'abs',
  'acos',
  'asin',
  'atan',
  'cbrt',
  'ceil',
  'cos',
  'cosh',
  'exp',
  'floor',
  'log',
  'log10',
  'log2',
  'sin',
  'sinh',
  'sqrt',
  'tan',
  'tanh',
] as const;
const FUNCTIONS = new Map<string, (x: number) => number>(NAMES.map((name) => [name, Math[name]])).set(
  'signum',
  Math.sign,
);
const POWER = 3;
const OPERATORS: Record<string, { precedence: number; apply: (a: number, b: number) => number }> = {
  '+': { precedence: 1, apply: (a, b) => a + b },
  '-': { precedence: 1, apply: (a, b) => a - b },
  '*': { precedence: 2, apply: (a, b) => a * b },
  '/': { precedence: 2, apply: (a, b) => (b === 0 ? fail('runtime', 'Division by zero.') : a / b) },
  '%': { precedence: 2, apply: (a, b) => a % b },
  '^': { precedence: POWER, apply: (a, b) => a ** b },
};

/** `evaluate` takes the values of `variables`, which are in order of first appearance. */
export function parseMath(text: string): { variables: string[]; evaluate: Formula } {
  if (text.length > LENGTH_MAX) fail('compile', `A math() expression may have ${LENGTH_MAX} characters.`);
  const scanner = new Scanner(text);
  const variables: string[] = [];
  const applied =
    (apply: (x: number) => number, inner: Formula): Formula =>
    (values) =>
      apply(inner(values));

  function operand(): Formula {
    if (scanner.accept('-')) return applied((x) => 0 - x, expression(POWER));
    if (scanner.accept('(')) {
      const inner = expression(1);
      scanner.expect(')');
      return inner;
    }
    const number = scanner.number();
    if (number !== undefined) return () => Number(plainNumber(number));
    const name = scanner.name() ?? scanner.unexpected('an operand in math()');
    const apply = FUNCTIONS.get(name);
    if (apply !== undefined) return applied(apply, operand());
    if (!variables.includes(name)) variables.push(name);
    const index = variables.indexOf(name);
    return (values) => values[index] as number;
  }

  function expression(precedence: number, left = operand()): Formula {
    const symbol = scanner.next ?? '';
    const operator = OPERATORS[symbol];
    if (operator === undefined || operator.precedence < precedence) return left;
    scanner.expect(symbol);
    const right = expression(Math.min(operator.precedence + 1, POWER));
    return expression(precedence, (values) => operator.apply(left(values), right(values)));
  }

  const evaluate = expression(1);
  if (scanner.next !== undefined) scanner.unexpected('an operator in math()');
  return { variables, evaluate };
}
