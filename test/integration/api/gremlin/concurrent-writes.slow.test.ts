import { afterAll, beforeEach, expect, test, vi } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { createGraph, gremlinClient } from '../../../kit/gremlin-client.ts';

const { regions, endpoint } = await openApiDeployment('gremlin', { regions: ['A'] });
const submit = (script, bindings?) => gremlinClient(endpoint('A')).submit(script, bindings);
const run = (script) => regions.until(submit(script));
const together = (scripts) => regions.until(Promise.all(scripts.map((script, i) => submit(script, { i }))));
const race = (script, count = 10) => together(Array(count).fill(script));
const increment = (key) => `property('${key}', union(values('${key}'), constant(1)).sum())`;
const ADD_NEW = "addV('p').property('id', 'new')";

await regions.until(createGraph(endpoint('A')));
beforeEach(async () => {
  await run(`g.V().drop();
    g.addV().property(id, 's').property('pk', 'x').property('n', 0).property('name', 'S', 'n', 0).as('s')
     .addV().property(id, 't').property('pk', 'y').property('n', 0)
     .addE('to').from('s').property(id, 'e').property('n', 0)`);
});
afterAll(async () => {
  await regions.close();
  expect(regions.failures).toEqual([]);
});

test.each([
  ["g.V('s')", increment('n')],
  ["g.E('e')", increment('n')],
  ["g.V('s').properties('name')", increment('n')],
  ['g.V()', increment('n')],
  ["g.V('s')", `${increment('m')}.property('by', i).${increment('n')}`],
  ["g.V('s')", `${increment('m')}.addE('log').to(V('t')).outV().${increment('n')}`],
  ["g.V('s')", "as('v').values('n').math('_ + 1').as('next').select('v').property('n', select('next'))"],
  ["g.V('s')", "sack(assign).by('n').sack(sum).by(constant(1)).property('n', sack())"],
  ["g.V('s')", "property('n', valueMap().select('n').unfold().math('_ + 1'))"],
  ["g.V('s')", "property('n', V().has('name', 'S').values('n').math('_ + 1'))"],
  ["g.mergeV([(id): 's'])", "option(onMatch, project('n').by(values('n').math('_ + 1')))"],
  [`g.V('new').fold().coalesce(unfold(), ${ADD_NEW}.property('pk', 'x'))`, increment('n')],
])('ten increments at once all count: %s.%s', async (start, steps) => {
  await race(`${start}.${steps}`);
  expect(await run(`${start}.values('n', 'm').dedup()`)).toEqual([10]);
});

test.each([
  "g.V('s').has('n', 0).property('n', 1)",
  "g.V().has('pk', 'x').has('n', lt(1)).property('n', 1)",
  "g.V('s').outE().has('n', 0).property('n', 1)",
  "g.V('s').hasNot('owner').property('owner', i)",
  "g.V('s').where(properties().count().is(3)).property('owner', i)",
  "g.V('t').as('t').in().where(eq('t')).by('n').property('n', 1)",
  "g.V().has('owner').count().is(0).V('s').property('owner', i)",
  "g.V('s').not(outE().has('n', 1)).outE().property('n', 1)",
  "g.V('s').has('n', 0).sideEffect(properties('n').drop())",
  "g.V('s').has('n', 0).sideEffect(drop())",
  "g.V('s').sideEffect(drop())",
  "g.E('e').sideEffect(drop())",
])('one of ten passes the check: %s', async (script) => {
  expect((await race(`${script}.id()`)).flat()).toHaveLength(1);
});

test.each([
  `g.V('new').fold().coalesce(unfold(), ${ADD_NEW}.property('pk', 'x'))`,
  "g.V('t').coalesce(outE(), addE('back').to(V('s')).property(id, 'back'))",
  "g.mergeV([(id): 'new', pk: 'x'])",
  "g.mergeV([name: 'N', pk: 'x'])",
  "g.mergeE([(label): 'back', (OUT): 't', (IN): 's'])",
])('ten upserts at once return one element: %s', async (script) => {
  const ids = await race(`${script}.id()`);
  expect(ids).toEqual(Array(10).fill([ids[0][0]]));
});

test('a conditional drop and an update exclude each other, and a vertex that stays keeps its edges', async () => {
  const [update, drop] = ["has('n', 0).property('n', 1).id()", "has('n', 0).drop()"];
  expect(await together([`g.V('s').${update}`, `g.V('s').barrier().barrier().${drop}`])).toEqual([['s'], []]);
  expect(await run("g.V('s').out().id()")).toEqual(['t']);
  expect(await together([`g.V('t').${drop}`, `g.V('t').barrier().barrier().${update}`])).toEqual([[], []]);
  expect(await run('g.V().id()')).toEqual(['s']);
});

test('a traversal that has already written gets 412 and does not run again', async () => {
  const script = "g.V('s').has('n', 0).sideEffect(addV('log')).property('n', 1)";
  const outcomes = await regions.until(Promise.allSettled([submit(script), submit(script)]));
  expect(outcomes.map(({ reason }) => reason?.attributes['x-ms-status-code'] ?? 200).sort()).toEqual([
    200, 412,
  ]);
  expect(await run("g.V().hasLabel('log').count()")).toEqual([2]);
});

test('independent writes take one attempt each, and contended ones at most three', async () => {
  const modify = vi.spyOn(endpoint('A').engine.items, 'modify');
  await together(['a', 'b', 'c'].map((key) => `g.V('s').has('n', 0).property('n', 0).property('${key}', i)`));
  expect(modify).toHaveBeenCalledTimes(3);
  await race(`g.V('s').${increment('n')}`, 50);
  expect(modify.mock.calls.length).toBeLessThanOrEqual(3 + 150);
  modify.mockRestore();
  expect(await run("g.V('s').values('a', 'b', 'c', 'n')")).toEqual([0, 1, 2, 50]);
});

test.each([
  ["g.V('s', 's').has('n', 0).property('n', 1)", [0, 0, 1]],
  [`g.V('s', 's').repeat(${increment('n')}).times(2)`, [0, 0, 4]],
  ['g.V().union(identity(), bothE()).properties().drop()', []],
  ["g.E().as('a').has('n').outV().outE().sideEffect(properties().drop()).select('a').drop()", [0, 0]],
  ["g.V().union(identity(), bothE()).has('n', 0).sideEffect(drop()).sideEffect(drop())", []],
  ["g.V('s').property('n', 5).property('n', V().has('n', 5).count())", [0, 0, 1]],
  ["g.V().has('n', 5).fold().addV().property('n', 5).identity().property('n', 6)", [0, 0, 0, 6]],
])('a traversal does not conflict with itself: %s', async (script, values) => {
  await run(script);
  expect(await run("g.union(V(), E()).values('n').order()")).toEqual(values);
});

test('concurrent drops of the same elements all succeed', async () => {
  await race("g.V().has('n', 0).drop()");
  expect(await run('g.V()')).toEqual([]);
});

test.each([
  `coalesce(unfold(), ${ADD_NEW}).property('pk', 'x')`,
  "coalesce(unfold(), addV('p')).as('v').property('n', 1).property(id, 'new').property(single, 'pk', 'x')",
  `choose(unfold(), unfold(), coalesce(unfold(), ${ADD_NEW})).property('pk', 'x')`,
])('an upsert may give the key after its branches: %s', async (steps) => {
  await race(`g.V('new').fold().${steps}`);
  expect(await run("g.V().hasLabel('p').union(id(), values('pk'))")).toEqual(['new', 'x']);
});

test.each([
  `g.V('new').fold().coalesce(unfold(), ${ADD_NEW}).property('pk', id())`,
  `g.${ADD_NEW}.addE('to').to(V('s')).outV().property('pk', 'x')`,
  "g.mergeV([(id): 'new']).property('pk', 'x')",
  "g.V().union(identity(), addV()).identity().property('pk', 'z')",
])('a key that comes too late leaves no vertex: %s', async (script) => {
  await expect(run(script)).rejects.toThrow('directly after addV()');
  expect(await run('g.union(V(), E()).id().order()')).toEqual(['e', 's', 't']);
});
