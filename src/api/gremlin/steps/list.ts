/** The steps that treat one traverser's list, set or path as a whole. */
import { fail } from '../errors.ts';
import type { Predicate } from '../language/predicate.ts';
import type { Step } from '../language/syntax.ts';
import {
  checkValueSize,
  displayOf,
  keyOf,
  Path,
  setOf,
  textOf,
  unfold,
  type Value,
  ValueMap,
} from '../language/values.ts';
import { filterValues, mapping, mapValues, type Operator } from '../traversal/flow.ts';
import { mayBeLarge } from '../traversal/large-values.ts';
import { define, type StepDefinition, type StepTable } from '../traversal/step.ts';
import { joinTexts } from './text.ts';

/** The least that `weigh` gives for one pair of `product()`. */
const PAIR_BYTES = 82;

const isList = (value: Value | undefined): value is Value[] | Path =>
  Array.isArray(value) || value instanceof Path;

function listOf(value: Value | undefined, name: string): Value[] {
  if (value === undefined) fail('runtime', `The argument of ${name}() maps to nothing.`);
  return isList(value) ? unfold(value) : fail('runtime', `${name}() takes lists, not '${textOf(value)}'.`);
}

function withArgument(
  combine: (value: Value, other: Value | undefined, name: string) => Value,
): StepDefinition {
  return define('Value | Child', ({ name, args }, compiler) => {
    const other = compiler.value(args[0]);
    return mapping(async (batch, frame) => {
      const others = await other(batch, frame);
      const results: Value[] = [];
      for (const [at, { value }] of batch.entries()) {
        if (mayBeLarge(others[at])) await frame.run.budget.turn();
        results.push(combine(value, others[at], name));
      }
      return results;
    });
  });
}

function ofLists(combine: (a: Value[], b: Value[]) => Value): StepDefinition {
  return withArgument((value, other, name) => combine(listOf(value, name), listOf(other, name)));
}

/** The members of `a` that are in `b` if `isShared`, and otherwise those that are not. */
function sharing(a: readonly Value[], b: readonly Value[], isShared: boolean): Value[] {
  const keys = new Set(b.map(keyOf));
  return a.filter((member) => keys.has(keyOf(member)) === isShared);
}

function product(a: Value[], b: Value[]): Value {
  checkValueSize(PAIR_BYTES * a.length * b.length);
  return a.flatMap((left) => b.map((right) => [left, right]));
}

const merge = withArgument((value, other, name) => {
  if (!(value instanceof ValueMap)) return setOf([...listOf(value, name), ...listOf(other, name)]);
  if (!(other instanceof ValueMap)) fail('runtime', 'merge() of a map takes a map.');
  return new ValueMap([...value.entries(), ...other.entries()]);
});

/** `all()`, `any()` or `none()` with a predicate. A value that is no list does not pass. */
export function quantifying({ name, args }: Step): Operator {
  const holds = (member: Value): boolean => (args[0] as Predicate).test(member);
  return filterValues(
    (value) =>
      isList(value) &&
      (name === 'all' ? unfold(value).every(holds) : unfold(value).some(holds) === (name === 'any')),
  );
}

export const LIST_STEPS: StepTable = {
  all: define('P', quantifying),
  any: define('P', quantifying),
  combine: ofLists((a, b) => [...a, ...b]),
  difference: ofLists((a, b) => setOf(sharing(a, b, false))),
  disjunct: ofLists((a, b) => setOf([...sharing(a, b, false), ...sharing(b, a, false)])),
  intersect: ofLists((a, b) => setOf(sharing(a, b, true))),
  product: ofLists(product),
  merge,
  conjoin: define('String', ({ name, args }) =>
    mapValues((value) => {
      const members = listOf(value, name).filter((member) => member !== null);
      return joinTexts(members.map(displayOf), args[0] as string);
    }),
  ),
  reverse: define('', () =>
    mapValues((value) => {
      if (typeof value === 'string') return [...value].reverse().join('');
      return isList(value) ? [...unfold(value)].reverse() : value;
    }),
  ),
};
