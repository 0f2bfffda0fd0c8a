/** Gremlin's predicates, such as `gt(5)`, `within(…)` and `startingWith('a')`. */
import { fail } from '../errors.ts';
import { compareAlike } from './compare.ts';
import { isEqual, keyOf, type Value } from './values.ts';

type Test = (value: Value, operand: Value) => boolean;

const memberKeys = new WeakMap<Value[], Set<string>>();

function isWithin(value: Value, list: Value): boolean {
  if (!Array.isArray(list)) return isEqual(value, list);
  if (list.length <= 4) return list.some((member) => keyOf(member) === keyOf(value));
  if (!memberKeys.has(list)) memberKeys.set(list, new Set(list.map(keyOf)));
  return memberKeys.get(list)?.has(keyOf(value)) === true;
}

function textTest(method: 'startsWith' | 'endsWith' | 'includes', expected: boolean): Test {
  return (value, part) =>
    typeof value === 'string' && typeof part === 'string' && value[method](part) === expected;
}

const TESTS: Record<string, Test> = {
  eq: isEqual,
  neq: (a, b) => !isEqual(a, b),
  lt: (a, b) => compareAlike(a, b) < 0,
  lte: (a, b) => compareAlike(a, b) <= 0,
  gt: (a, b) => compareAlike(a, b) > 0,
  gte: (a, b) => compareAlike(a, b) >= 0,
  within: isWithin,
  without: (a, b) => !isWithin(a, b),
  startingWith: textTest('startsWith', true),
  notStartingWith: textTest('startsWith', false),
  endingWith: textTest('endsWith', true),
  notEndingWith: textTest('endsWith', false),
  containing: textTest('includes', true),
  notContaining: textTest('includes', false),
};

const INTERVALS = new Map<string, [string, string, string]>([
  ['between', ['gte', 'and', 'lt']],
  ['inside', ['gt', 'and', 'lt']],
  ['outside', ['lt', 'or', 'gt']],
]);

const TERMS_MAX = 1_000;

/** A `P` or `TextP`: a comparison with `operand`, or else `and`, `or` or `not` over `terms`. */
export class Predicate {
  readonly name: string;
  readonly operand: Value;
  readonly terms: readonly Predicate[];
  readonly #size: number;

  constructor(name: string, operand: Value, terms: readonly Predicate[] = []) {
    this.name = name;
    this.operand = operand;
    this.terms = terms;
    this.#size = terms.reduce((sum, term) => sum + term.#size, 1);
    if (this.#size > TERMS_MAX) fail('compile', `A predicate may have ${TERMS_MAX} terms.`);
  }

  test(value: Value): boolean {
    if (this.terms.length === 0) return (TESTS[this.name] as Test)(value, this.operand);
    if (this.name === 'and') return this.terms.every((term) => term.test(value));
    return this.terms.some((term) => term.test(value)) === (this.name === 'or');
  }

  get operands(): Value[] {
    return this.terms.length === 0 ? [this.operand] : this.terms.flatMap((term) => term.operands);
  }

  /** A copy with each operand replaced, from left to right. */
  map(replace: (operand: Value) => Value): Predicate {
    if (this.terms.length === 0) return new Predicate(this.name, replace(this.operand));
    return new Predicate(
      this.name,
      null,
      this.terms.map((term) => term.map(replace)),
    );
  }
}

export function isPredicateName(name: string): boolean {
  return Object.hasOwn(TESTS, name) || INTERVALS.has(name);
}

/** The predicate `name(...operands)`, or undefined if there is none. */
export function comparisonOf(name: string, operands: Value[]): Predicate | undefined {
  const [first = null] = operands;
  const list = operands.length === 1 && Array.isArray(first) ? first : operands;
  if (name === 'within' || name === 'without') return new Predicate(name, list);
  const interval = INTERVALS.get(name);
  if (interval !== undefined && list.length === 2) {
    const [low, connective, high] = interval;
    return new Predicate(connective, null, [
      new Predicate(low, list[0] ?? null),
      new Predicate(high, list[1] ?? null),
    ]);
  }
  return Object.hasOwn(TESTS, name) && operands.length === 1 ? new Predicate(name, first) : undefined;
}
