import { expect, test } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { createGraph, gremlinClient } from '../../../kit/gremlin-client.ts';

test('an update keeps the digits of a property that the SQL API wrote', async () => {
  const { regions, endpoint } = await openApiDeployment('gremlin', { regions: ['A'] });
  const { items } = endpoint('A').engine;
  const target = { path: { database: 'db', container: 'graph' }, partitionKey: ['p'], id: 'v' };
  const body = Buffer.from('{"id":"v","pk":"p","label":"thing","t":638676324052177511}');
  await regions.until(createGraph(endpoint('A')));
  await regions.until(items.create({ ...target, body }));
  await regions.until(gremlinClient(endpoint('A')).submit("g.V('v').property('n', 1)"));
  const item = await regions.until(Promise.resolve(items.read(target)));
  expect(String(item.body)).toContain('"t":638676324052177511,"n":');
  await regions.close();
});

test('neighbouring longs stay apart in properties, ids, filters, orders and results', async () => {
  const { regions, endpoint } = await openApiDeployment('gremlin', { regions: ['A'] });
  const run = (script, bindings?) => regions.until(gremlinClient(endpoint('A')).submit(script, bindings));
  const texts = async (script, bindings?) => (await run(script, bindings)).map(String);
  const [low, middle, high] = ['9007199254740992', '9007199254740993', '9007199254740994'];
  await regions.until(createGraph(endpoint('A')));
  for (const n of [middle, high, low])
    await run(
      `g.addV().property(id, ${n}L).property('pk', ${n}).property('n', ${n}L).as('v').addE('e').to('v').property('w', -${n})`,
    );
  const cases = [
    [`g.V().has('n', ${middle}L).id()`, middle],
    [`g.V().has('n', ${low}).id()`, low],
    [`g.V().has('n', ${middle}d).id()`, low],
    ["g.V().has('n', bound).id()", middle],
    [`g.V().has('n', gt(${low})).id().order()`, middle, high],
    [`g.V().has('n', lt(${middle})).id()`, low],
    [`g.V().has('n', between(${middle}, ${high})).id()`, middle],
    [`g.V().has('pk', within(${low}, ${middle})).values('pk').order()`, low, middle],
    [`g.V([${middle}, ${middle}]).out().values('n')`, middle],
    [`g.V(${middle}).outE().values('w')`, `-${middle}`],
    [`g.E().has('pk', ${middle}).has('w', -${middle}).count()`, '1'],
    ["g.V().values('n').dedup().order().by(desc)", high, middle, low],
    [`g.V().has('n', neq(${high})).values('n').max()`, middle],
    ["g.V().values('n').sum()", '27021597764222979'],
    [`g.V(${low}).property(set, 'n', ${middle}).property(set, 'n', ${low}).values('n')`, low, middle],
    ['g.V().range(1, 9223372036854775807L).count()', '2'],
  ];
  for (const [script, ...expected] of cases)
    expect(await texts(script, { bound: BigInt(middle) }), script).toEqual(expected);
  await regions.close();
});
