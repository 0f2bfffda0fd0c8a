/** The steps that treat one traverser's list, set or path as a whole. */
import type { Steps } from '../../../base/index.ts';
import { fail } from '../errors.ts';
import type { Predicate } from '../language/predicate.ts';
import type { Step } from '../language/syntax.ts';
import {
  checkValueSize,
  displayOf,
  keyOf,
  Path,
  textOf,
  unfold,
  type Value,
  ValueMap,
  ValueSet,
} from '../language/values.ts';
import { filtering, mapping, mapValuesInSteps, type Operator } from '../traversal/flow.ts';
import { mapMembers, mayBeLarge } from '../traversal/large-values.ts';
import { define, type StepDefinition, type StepTable } from '../traversal/step.ts';
import { joinTexts, reversedText } from './text.ts';

/** The least that `weigh` gives for one pair of `product()`. */
const PAIR_BYTES = 82;

const isList = (value: Value | undefined): value is Value[] | Path =>
  Array.isArray(value) || value instanceof Path;

function listOf(value: Value | undefined, name: string): Value[] {
  if (value === undefined) fail('runtime', `The argument of ${name}() maps to nothing.`);
  return isList(value) ? unfold(value) : fail('runtime', `${name}() takes lists, not '${textOf(value)}'.`);
}

function withArgument(
  combine: (value: Value, other: Value | undefined, name: string) => Steps<Value>,
): StepDefinition {
  return define('Value | Child', ({ name, args }, compiler) => {
    const other = compiler.value(args[0]);
    return mapping(async (batch, frame) => {
      const others = await other(batch, frame);
      const results: Value[] = [];
      for (const [at, { value }] of batch.entries()) {
        if (mayBeLarge(others[at])) await frame.run.budget.turn();
        results.push(await frame.run.budget.finish(combine(value, others[at], name)));
      }
      return results;
    });
  });
}

function ofLists(combine: (a: Value[], b: Value[]) => Steps<Value>): StepDefinition {
  return withArgument((value, other, name) => combine(listOf(value, name), listOf(other, name)));
}

/** The members of `a` that are in `b` if `isShared`, and otherwise those that are not, as a set. */
function* sharing(
  a: readonly Value[],
  b: readonly Value[],
  isShared: boolean,
  into = new ValueSet(),
): Steps<Value[]> {
  const [keys, kept] = [new Set<string>(), new Map<string, Value>()];
  yield* mapMembers(b, (member) => keys.add(keyOf(member)));
  yield* mapMembers(a, (member) => {
    const key = keyOf(member);
    if (keys.has(key) === isShared) kept.set(key, member);
  });
  yield* mapMembers([...kept.values()], (member) => into.push(member));
  return into;
}

export const distinct = (list: readonly Value[]): Steps<Value[]> => sharing(list, [], false);

function* disjunct(a: Value[], b: Value[]): Steps<Value> {
  return yield* sharing(b, a, false, yield* sharing(a, b, false));
}

function* product(a: Value[], b: Value[]): Steps<Value> {
  checkValueSize(PAIR_BYTES * a.length * b.length);
  const pairs: Value[] = [];
  for (const left of a) {
    yield* mapMembers(b, (right) => pairs.push([left, right]));
    yield;
  }
  return pairs;
}

function* merge(value: Value, other: Value | undefined, name: string): Steps<Value> {
  if (!(value instanceof ValueMap)) return yield* distinct(listOf(value, name).concat(listOf(other, name)));
  if (!(other instanceof ValueMap)) fail('runtime', 'merge() of a map takes a map.');
  const merged = new ValueMap();
  yield* mapMembers(value.entries().concat(other.entries()), (entry) => merged.set(...entry));
  return merged;
}

function* conjoined(list: Value[], separator: string): Steps<Value> {
  const members = list.filter((member) => member !== null);
  return joinTexts(yield* mapMembers(members, displayOf), separator);
}

function* reversed(value: Value): Steps<Value> {
  if (typeof value === 'string') return yield* reversedText(value);
  return isList(value) ? unfold(value).toReversed() : value;
}

/** `all()`, `any()` or `none()` with a predicate. A value that is no list does not pass. */
export function quantifying({ name, args }: Step): Operator {
  const decides = (member: Value): boolean => (args[0] as Predicate).test(member) !== (name === 'all');
  return filtering(async (batch, { run }) => {
    const passes: boolean[] = [];
    for (const { value } of batch) {
      let isDecided = false;
      if (isList(value))
        await run.budget.finish(
          mapMembers(unfold(value), (member) => {
            isDecided ||= decides(member);
          }),
        );
      passes.push(isList(value) && isDecided === (name === 'any'));
    }
    return passes;
  });
}

export const LIST_STEPS: StepTable = {
  all: define('P', quantifying),
  any: define('P', quantifying),
  combine: ofLists((a, b) => mapMembers(a.concat(b), (member) => member)),
  difference: ofLists((a, b) => sharing(a, b, false)),
  disjunct: ofLists(disjunct),
  intersect: ofLists((a, b) => sharing(a, b, true)),
  product: ofLists(product),
  merge: withArgument(merge),
  conjoin: define('String', ({ name, args }) =>
    mapValuesInSteps((value) => conjoined(listOf(value, name), args[0] as string)),
  ),
  reverse: define('', () => mapValuesInSteps(reversed)),
};
