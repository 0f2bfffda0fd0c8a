import { expect, test } from 'vitest';
import { WorkBudget } from '../../../base/index.ts';
import { doc } from '../bson/index.ts';
import { compileExpression, Evaluator } from './index.ts';

const range = (end) => ({ $range: [0, end] });
const total = (input) => ({
  $reduce: { input, initialValue: { $rand: {} }, in: { $add: ['$$value', '$$this', '$n'] } },
});
const odd = { $filter: { input: range(3000), cond: { $mod: ['$$this', 2] }, limit: { $add: ['$n', 900] } } };
const SPECS = [
  { $map: { input: range(40), as: 'x', in: { x: '$$x', sum: total(range({ $multiply: ['$$x', 9] })) } } },
  { $let: { vars: { a: odd, b: { $rand: {} } }, in: { $cond: [total('$$a'), ['$$b', total('$$a')], 0] } } },
  {
    $zip: {
      inputs: [{ $setDifference: [range(2000), odd] }, []],
      useLongestLength: true,
      defaults: [0, total(odd)],
    },
  },
  {
    $convert: {
      input: 'a',
      to: 'int',
      onError: { $sortArray: { input: { $setUnion: [odd, odd] }, sortBy: -1 } },
    },
  },
  {
    $let: { vars: { a: odd }, in: { $map: { input: range(300), in: { $indexOfArray: ['$$a', '$$this'] } } } },
  },
].map(doc);

function compiled(spec, { check, random } = {}) {
  const counts = { turns: 0, draws: 0 };
  const evaluator = new Evaluator(new WorkBudget({ begin: () => async () => counts.turns++ }, check));
  const tally = { computed: 0 };
  const expression = compileExpression(spec, {
    nowMs: 0,
    random: random ?? (() => ++counts.draws),
    evaluator,
    tally,
  });
  return { counts, tally, expression, run: (root) => evaluator.run(expression, root) };
}

test.each(SPECS)('a suspended expression gives the same value, and repeats no work (%#)', async (spec) => {
  const [atOnce, sliced] = [compiled(spec), compiled(spec)];
  expect(await sliced.run(doc({ n: 1 }))).toEqual(atOnce.expression(doc({ n: 1 })));
  expect([sliced.counts.draws, sliced.tally]).toEqual([atOnce.counts.draws, atOnce.tally]);
  expect(sliced.counts.turns).toBeGreaterThan(0);
});

test.each(SPECS)('evaluations of one expression may interleave (%#)', async (spec) => {
  const { run, expression } = compiled(spec, { random: () => 0 });
  const roots = [doc({ n: 1 }), doc({ n: 500 })];
  expect(await Promise.all(roots.map(run))).toEqual(roots.map(expression));
});

test('a loop that searches one array for many values does linear work', async () => {
  const search = async (length, operator, ...bounds) => {
    const operands = operator === '$in' ? ['$$this', '$b'] : ['$b', '$$this', ...bounds];
    const { run, tally } = compiled(doc({ $map: { input: '$a', in: { [operator]: operands } } }));
    const a = Array.from({ length }, (_, n) => n);
    const found = await run(doc({ a, b: a.map((n) => BigInt(n - (n % 2))) }));
    return { a, found, work: tally.computed };
  };
  const [small, large] = [await search(1_000, '$in'), await search(4_000, '$in')];
  expect(large.found).toEqual(large.a.map((n) => n % 2 === 0));
  expect(large.work).toBeLessThan(5 * small.work);
  const { a, found } = await search(1_000, '$indexOfArray', 0, 500);
  expect(found).toEqual(a.map((n) => (n % 2 === 0 && n < 500 ? n : -1)));
});

test('a long expression ends with its own error, or with that of its request', async () => {
  await expect(compiled(doc({ $size: total(range(9000)) })).run(doc({ n: 1 }))).rejects.toMatchObject({
    code: 17124,
  });
  const endless = doc({ $map: { input: range(1e5), in: total(range(1e5)) } });
  await expect(compiled(endless, { check: () => expect.fail('late') }).run(doc())).rejects.toThrow('late');
});
