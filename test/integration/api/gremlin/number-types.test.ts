import { afterAll, beforeAll, expect, test } from 'vitest';
import { answerOf } from '../../../../conformance/external/gremlin-server/answers.mjs';
import { KEYS, openApiDeployment } from '../../../kit/api-deployment.ts';
import { createGraph, gremlinClient } from '../../../kit/gremlin-client.ts';

const SASL = btoa(`\0/dbs/db/colls/graph\0${KEYS.primary}`);
const { regions, endpoint } = await openApiDeployment('gremlin', { regions: ['A', 'B'] });
const typed = async (script, region = 'A') =>
  (await regions.until(answerOf(endpoint(region).connect(), script, SASL))).text;
const target = (id) => ({ path: { database: 'db', container: 'graph' }, partitionKey: ['p'], id });

beforeAll(async () => {
  await regions.until(createGraph(endpoint('A')));
  await typed(`g.addV().property(id, 'v').property('pk', 'p').property('n', 2.0, 'm', 1L).property('i', 1)
    .addE('e').to(V('v')).property(id, 'e').property('x', 1L).property('y', 1.50m)`);
  await regions.run(1_000);
});
afterAll(() => regions.close());

test("an item has plain numbers and their tags, and Azure's JSON only the numbers", async () => {
  const itemOf = async (id) => JSON.parse(String((await regions.items('A').read(target(id))).body));
  const vertex = await itemOf('v');
  expect(vertex.n).toMatchObject([{ _value: 2, _type: 'Double', _meta: { m: 1, '_type:m': 'Int64' } }]);
  expect(Object.keys(vertex.i[0])).toEqual(['id', '_value']);
  expect(await itemOf('e')).toMatchObject({ x: 1, '_type:x': 'Int64', y: 1.5, '_type:y': 'BigDecimal:1.50' });
  const script = "g.union(E('e').valueMap(), V('v').properties('n').valueMap(), V().count())";
  expect(await regions.until(gremlinClient(endpoint('A')).submit(script))).toEqual([
    { x: 1, y: 1.5 },
    { m: 1 },
    1,
  ]);
  expect(await typed("g.E('e').property('_type:x', 'Byte')")).toBe('error');
});

test('concurrent updates of an edge keep the type of each property', async () => {
  regions.cut('A', 'B');
  await typed("g.E('e').property('x', 7).property('a', 1.0)", 'A');
  await typed("g.E('e').property('b', 2L)", 'B');
  regions.heal();
  await regions.run(5_000);
  for (const region of ['A', 'B'])
    expect(await typed("g.E('e').values('x', 'a', 'b')", region)).toBe('[1d, 2L, 7]');
});

test('a tag that does not fit the number is ignored', async () => {
  const tags = ['Int64', 'BigDecimal:1.50', 'Instant:1', 'BigDecimal:1e999', 'nonsense', [1], 5];
  const n = tags.map((_type, id) => ({ id, _value: 2.5, _type }));
  const body = Buffer.from(JSON.stringify({ id: 'edited', pk: 'p', n }));
  await regions.until(regions.items('A').create({ ...target('edited'), body }));
  expect(await typed("g.V('edited').values('n')")).toBe(`[${tags.map(() => '2.5d').join(', ')}]`);
});

test('a partition key or id is not rounded, and a long finds its vertex', async () => {
  expect(await typed("g.addV().property('pk', 12345678901234567890.12m)")).toBe('error');
  await typed("g.addV().property(id, 7L).property('pk', 5L)");
  expect(await typed("g.V([5L, 7L]).property('pk', 5L).id()")).toBe('["7"]');
});
