import { afterAll, expect, test, vi } from 'vitest';
import { WorkBudget } from '../../../../src/base/index.ts';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { createGraph, gremlinClient } from '../../../kit/gremlin-client.ts';
import { watchScans } from '../../../kit/watched-scans.ts';

vi.setConfig({ testTimeout: 60_000 });
const { regions, endpoint } = await openApiDeployment('gremlin', { regions: ['A'] });
const run = (script) =>
  watchScans(endpoint('A'), () => regions.until(gremlinClient(endpoint('A')).submit(script)));
const DEGREE = 1_100;
await regions.until(createGraph(endpoint('A')));
await run(`g.addV().property(id, 'big').property('pk', 'big').as('big').constant([${[...Array(DEGREE).keys()]}]).unfold().as('n')
  .addV().property(id, select('n')).property('pk', 'p').property('n', select('n'))
  .addE('f').from('big').property('w', select('n')).count()`);
await run("g.V('900').addE('f').to(V('big'))");
afterAll(() => regions.close());

// At `~`, an `identity()` gives the same traversal without the pushdown.
test.each([
  [10, "V('big').out('f')~.hasId('900')"],
  [10, "V('big').both()~.or(hasId('900'), hasId(901))"],
  [10, "V('big').outE('f')~.where(inV().hasId('902'))"],
  [10, "V('big').bothE()~.filter(otherV().id().is('900'))"],
  [10, "V('big').outE()~.as('e').inV().hasId('903').select('e')"],
  [10, "V('big').outE()~.or(has('w', 5), has('w', 904))"],
  [10, "V('905', '906').as('u').V('big').out()~.where(eq('u'))"],
  [10, "V('907').as('u').V('big').coalesce(outE('f')~.where(inV().as('u')), addE('f').to('u'))"],
  [10, "V('908').as('u').V('big').where(out('f')~.as('u'))"],
  [10, "V()~.or(has('n', 5), has('n', 7))"],
  [10, "V()~.where(values('n').is(5))"],
  [10, "V()~.not(has('z')).order().by('n').has('n', lt(3))"],
  [150, "V('big').out()~.has('n', within(1, 909))"],
  [150, "V('big').where(outE()~.where(inV().has('n', 910)))"],
  [Infinity, "V()~.where(has('n', 5).count().is(0))"],
  [Infinity, "V()~.or(has('n', 5), out())"],
  [Infinity, "V('1').as('u').V()~.where(__.as('u').has('n', 1))"],
  [Infinity, "V('1').as('u').V('big').out()~.as('u').where(eq('u'))"],
  [Infinity, "V('1').as('u').V('big').out()~.where(eq('u')).by('pk')"],
  [Infinity, "V('big').bothE()~.where(inV().hasId('big'))"],
  [Infinity, "V('big').out()~.filter(aggregate('x')).hasId('1').cap('x').unfold()"],
])('at most %d items are read for %s', async (loadedMax, steps) => {
  const { result, loaded } = await run(`g.${steps.replace('~', '')}.id()`);
  expect(result).not.toEqual([]);
  expect(result).toEqual((await run(`g.${steps.replace('~', '.identity()')}.id()`)).result);
  expect(loaded).toBeLessThanOrEqual(loadedMax);
});

test('mergeE reads only the edges between its ends', async () => {
  const merge = "g.mergeE([(T.label): 'f', (Direction.OUT): 'big', (Direction.IN): '999']).values('w')";
  expect(await run(merge)).toMatchObject({ result: [999], loaded: 3 });
});

test('a cached hop that a property has narrowed sees another vertex get that property', async () => {
  const hop = "g.V('big').out().has('n', 1000).id()";
  expect((await run(hop)).result).toEqual(['1000']);
  await run("g.V('1001').property(single, 'n', 1000)");
  expect((await run(hop)).result).toEqual(['1000', '1001']);
});

test.each([
  "where('x', eq('x'))",
  "dedup('x')",
  "groupCount().by(select('x'))",
  'constant([1]).intersect([1, 2, 3])',
])('%s offers to yield for each traverser that meets a list', async (steps) => {
  const { offers } = await offersIn(
    `g.withSideEffect('x', [1, 2, 3]).inject(${[...Array(100).keys()]}).${steps}.count()`,
  );
  expect(offers).toBeGreaterThanOrEqual(100);
});

async function offersIn(script) {
  const turn = vi.spyOn(WorkBudget.prototype, 'turn');
  const { result } = await run(script);
  const { length } = turn.mock.calls;
  turn.mockRestore();
  return { result, offers: length };
}

const LENGTH = 2 ** 16;
const TEXT = "g.inject('ab').repeat(concat(identity())).times(15)";
const LIST = `${TEXT}.split('')`;

test.each([
  [TEXT, 'reverse().substring(0, 3)', 'bab'],
  [TEXT, "replace('a', 'cc').length()", 1.5 * LENGTH],
  [TEXT, "split('b').tail(local, 2)", ['a', '']],
  [LIST, 'dedup(local)', ['a', 'b']],
  [LIST, "disjunct(['b', 'c'])", ['a', 'c']],
  [LIST, 'product([1]).tail(local, 1)', ['b', 1]],
  [LIST, "conjoin('').length()", LENGTH],
  [LIST, 'asString().length()', 3 * LENGTH],
  [LIST, 'toUpper(local).tail(local, 1)', 'B'],
  [LIST, 'max(local)', 'b'],
  [LIST, "all(lt('c')).count()", 1],
  [LIST, 'dedup().count()', 1],
  [LIST, 'groupCount().select(values)', [1]],
])('one step on a huge value offers to yield all along: %s.%s', async (start, steps, expected) => {
  const before = await offersIn(`${start}.count()`);
  const { result, offers } = await offersIn(`${start}.${steps}`);
  expect(result).toEqual([expected]);
  expect(offers - before.offers).toBeGreaterThan(LENGTH / 2_500);
});
