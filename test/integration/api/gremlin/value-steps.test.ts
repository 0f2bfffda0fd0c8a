import { afterAll, expect, test } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { createGraph, gremlinClient } from '../../../kit/gremlin-client.ts';

const MAY = Date.UTC(2024, 4, 1);
const deployments = [];

async function open(strict) {
  const { regions, endpoint } = await openApiDeployment('gremlin', { regions: ['A'], settings: { strict } });
  deployments.push(regions);
  await regions.until(createGraph(endpoint('A')));
  const run = (script) => regions.until(gremlinClient(endpoint('A')).submit(script));
  await run(
    `g.addV('town').property(id, 'a').property('pk', 'n').property('name', 'Aln').property('at', ${MAY})`,
  );
  return run;
}

const [run, runStrictly] = [await open(false), await open(true)];
afterAll(async () => {
  for (const regions of deployments) await regions.close();
});

const STEPS = [
  ["V().values('name').concat('-', null, 'x')", ['Aln-x']],
  ["V().as('v').label().concat(select('v').values('name'))", ['townAln']],
  ['inject(null).concat()', [null]],
  ["inject(2).as('n').V().format('%{name}: %{n} %{_} %%{n}').by(label)", ['Aln: 2 town %%{n}']],
  ["V().format('%{missing}')", []],
  [
    "V().union(identity(), properties('name'), valueMap('name')).asString()",
    ['v[a]', 'vp[name->Aln]', '{name=[Aln]}'],
  ],
  ["inject(' a ').union(lTrim(), rTrim(), trim())", ['a ', ' a', 'a']],
  ["inject(['a.b', null]).replace(local, '.', '$&')", [['a$&b', null]]],
  [
    "inject('a,,b c').union(split(','), split(null))",
    [
      ['a', 'b c'],
      ['a,,b', 'c'],
    ],
  ],
  ["inject('harbour').union(substring(3), substring(-4, -2), substring(4, 1))", ['bour', 'bo', '']],
  ["inject('a😀', [1, 2], 3).reverse()", ['😀a', [2, 1], 3]],
  ['inject([1, 2], [2], 2).all(gt(1))', [[2]]],
  ['inject([1, 2], [2], 1).any(lt(2))', [[1, 2]]],
  ['inject([1, 2], [2], 2).none(lt(2))', [[2]]],
  ['inject([1, 2, 2]).union(combine([2]), merge([3]), intersect([2, 3]))', [[1, 2, 2, 2], [1, 2, 3], [2]]],
  ['inject([1, 2]).union(difference(constant([2])), disjunct([2, 3]))', [[1], [1, 3]]],
  [
    "inject([1, 2]).product(['a'])",
    [
      [
        [1, 'a'],
        [2, 'a'],
      ],
    ],
  ],
  ['inject([a: 1, b: 1]).merge([b: 2])', [{ a: 1, b: 2 }]],
  ["V().label().path().by(id).by().conjoin('/')", ['a/town']],
  [
    "inject('2024-05-01', '2024-05-01T02:30+02:30', '2024-04-30T23:00:00.000-0100').asDate()",
    [MAY, MAY, MAY],
  ],
  ["V().values('at').dateAdd(DT.day, -1).asString()", ['2024-04-30T00:00:00Z']],
  ["V().values('at').dateDiff(datetime('2024-05-01T00:00:02Z'))", [-2_000]],
  ["V().has('at', between(datetime('2024-05'), datetime('2024-06'))).id()", ['a']],
  ["V().property('at', datetime('2024-05-01')).values('at').is(datetime('2024-05-01'))", [MAY]],
  ['inject(datetime()).dateDiff(0).is(gt(0)).count()', [1]],
  ['V().hasNext()', [true]],
  ['V().timeLimit(1000).id()', ['a']],
];

test.each(STEPS)('g.%s', async (steps, expected) => {
  expect(await run(`g.${steps}`)).toEqual(expected);
  await expect(runStrictly(`g.${steps}`)).rejects.toThrow('Unable to find any method');
});

test.each([
  ['keys', { key: 'name' }],
  ['values', { value: 'Aln' }],
  ['labels', {}],
])('valueMap() of a property with WithOptions.%s', async (name, expected) => {
  const script = `g.V().properties('name').valueMap().with(WithOptions.tokens, WithOptions.${name})`;
  expect(await run(script)).toEqual([expected]);
});

test.each([
  ["inject(1).concat('a')", 1000, 'not a string'],
  ["inject('a').concat(V().out())", 1000, 'maps to nothing'],
  ["inject('a').combine([1])", 1000, 'takes lists'],
  ['inject([a: 1]).merge([1])', 1000, 'takes a map'],
  ["inject('2023-02-29').asDate()", 1000, 'not an ISO 8601 date'],
  ['inject(1.5).asDate()', 1000, 'not a date'],
  ['inject(0).dateAdd(day, 1e12)', 1000, 'not a date'],
  ["inject('a').substring('b')", 1004, 'Unable to bind'],
  ["inject('aa').repeat(concat(identity())).times(40)", 1003, 'One value'],
  ['inject([1, 2]).repeat(product(identity())).times(6)', 1003, 'One value'],
])('refuses g.%s', async (steps, status, text) => {
  await expect(run(`g.${steps}`)).rejects.toMatchObject({
    message: expect.stringContaining(text),
    attributes: { 'x-ms-status-code': status },
  });
});
