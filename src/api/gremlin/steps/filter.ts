/** Steps that keep or discard traversers. */

import { fail } from '../errors.ts';
import type { Condition } from '../graph/conditions.ts';
import { Predicate } from '../language/predicate.ts';
import { type Argument, asPredicate, type Call, literal, Traversal, token } from '../language/syntax.ts';
import { keyOf, Token, textOf, unfold, type Value } from '../language/values.ts';
import {
  drain,
  type Flow,
  filtering,
  filterValues,
  isComplete,
  mapValuesInSteps,
  type PerTraverser,
  type Projection,
  perBatch,
  projectRows,
} from '../traversal/flow.ts';
import { beforeKeying, mayBeLarge } from '../traversal/large-values.ts';
import { define, modulated, type StepTable, stringsOf } from '../traversal/step.ts';
import type { Traverser } from '../traversal/traverser.ts';
import { selection } from './label.ts';
import { distinct, quantifying } from './list.ts';
import { tokenValue } from './map.ts';

const TOKEN_FILTERS: Record<string, string> = {
  hasId: 'id',
  hasLabel: 'label',
  hasKey: 'key',
  hasValue: 'value',
};

/** Ids are strings, so a number or an element stands for its text. */
function asId(value: Value): Value {
  if (Array.isArray(value)) return value.map(asId);
  return value === null ? null : textOf(value);
}

function anyOf(args: readonly Argument[]): Predicate {
  if (!args.some((arg) => arg instanceof Predicate)) return new Predicate('within', args.flatMap(literal));
  return args.length === 1 ? asPredicate(args[0]) : new Predicate('or', null, args.map(asPredicate));
}

/** The tests of `has()` and its variants. `isToken` distinguishes `T.key` from a property named "key". */
function testsOf({ name, args }: Call): (Condition & { isToken: boolean })[] {
  const test = (key: Argument | undefined, predicate?: Predicate) => {
    const field = textOf(literal(key));
    return {
      name: field,
      isToken: key instanceof Token,
      predicate: field === 'id' ? predicate?.map(asId) : predicate,
    };
  };
  if (name !== 'has') return [test(token(TOKEN_FILTERS[name] ?? name), anyOf(args))];
  if (args.length === 1) return [test(args[0])];
  const last = test(args.at(-2), asPredicate(args.at(-1)));
  return args.length === 2 ? [last] : [test(token('label'), asPredicate(args[0])), last];
}

/**
 * A `has()`, `hasId()` or `hasLabel()` step as conditions for an index search; undefined if it cannot be one.
 */
export function conditionsOf(step: Call): Condition[] | undefined {
  if (!['has', 'hasId', 'hasLabel'].includes(step.name) || step.args.at(-1) instanceof Traversal)
    return undefined;
  const tests = testsOf(step);
  return tests.some(({ isToken, name }) => isToken && name !== 'id' && name !== 'label') ? undefined : tests;
}

const has = define('String | (String | T) Any | String (String | T) (Value | P)', (step, compiler) => {
  const [key, child] = step.args;
  if (child instanceof Traversal) {
    const read =
      key instanceof Token ? { name: key.name, args: [] } : { name: 'values', args: [literal(key)] };
    return filtering(compiler.test(new Traversal([read, { name: 'filter', args: [child] }])));
  }
  const tests = testsOf(step);
  return filterValues((owner) =>
    tests.every(({ name, isToken, predicate }) => {
      const values = isToken ? [tokenValue(owner, name)] : compiler.run.graph.layout.values(owner, name);
      return values.some((value) => predicate?.test(value) ?? true);
    }),
  );
});

const hasToken = define('(Value | P)+', has.build);

/** Combines tests with `and`, `or` or `not`. A test sees only the traversers that are still undecided. */
export function connective(name: string, tests: readonly PerTraverser<boolean>[]): PerTraverser<boolean> {
  const decisive = name !== 'and';
  return async (batch, frame) => {
    let open = batch;
    for (const test of tests) {
      const results = await test(open, frame);
      open = open.filter((_, at) => results[at] !== decisive);
    }
    const undecided = new Set(open);
    return batch.map((traverser) => undecided.has(traverser) === (name !== 'or'));
  };
}

const logical = define('Child+', ({ name, args }, compiler) =>
  filtering(
    connective(
      name,
      args.map((arg) => compiler.test(arg)),
    ),
  ),
);

const dedup = modulated('Scope? String*', ['by'], (step, compiler) => {
  if (step.args[0] === token('local')) return mapValuesInSteps((value) => distinct(unfold(value)));
  const by = compiler.ring(step)(0);
  const labels = stringsOf(step);
  const columns = labels.map((label) => selection(label, by));
  const rowsOf: Projection = async (batch, frame) =>
    (await projectRows(columns, batch, frame)).map((row) => (isComplete(row) ? row : undefined));
  const distinguish = labels.length > 0 ? rowsOf : by;
  return perBatch(async (batch, frame) => {
    const seen = frame.seen.get(step) ?? new Set();
    frame.seen.set(step, seen);
    const values = await distinguish(batch, frame);
    const firsts: Traverser[] = [];
    for (const [at, traverser] of batch.entries()) {
      const value = values[at];
      if (mayBeLarge(value)) await beforeKeying(value, frame.run.budget);
      const key = value === undefined ? undefined : traverser.keyIn(keyOf(value));
      if (key === undefined || seen.has(key)) continue;
      seen.add(key);
      frame.holding.add(key);
      firsts.push(traverser.bulk === 1 ? traverser : traverser.copy(1));
    }
    return firsts;
  });
});

async function* discardAll(input: Flow): Flow {
  await drain(input);
  yield [];
}

const discard = define('', () => discardAll);

export const FILTER_STEPS: StepTable = {
  has,
  hasId: hasToken,
  hasLabel: hasToken,
  hasKey: hasToken,
  hasValue: hasToken,
  hasNot: define('String', ({ args }, { run }) =>
    filterValues((value) => run.graph.layout.values(value, args[0] as string).length === 0),
  ),
  is: define('Value | P', ({ args }, compiler) => filtering(compiler.test(asPredicate(args[0])))),
  filter: define('Child | P', ({ args }, compiler) => filtering(compiler.test(args[0]))),
  and: logical,
  or: logical,
  not: define('Child', logical.build),
  coin: define('Number', ({ args }, { run }) =>
    filterValues(() => run.context.runtime.random() < (args[0] as number)),
  ),
  dedup,
  toSet: define('', dedup.build),
  discard,
  none: define('P?', (step, ...rest) =>
    step.args.length > 0 ? quantifying(step) : discard.build(step, ...rest),
  ),
  iterate: discard,
  fail: define('String?', (step) => filterValues(() => fail('failStep', stringsOf(step)[0] ?? ''))),
};
