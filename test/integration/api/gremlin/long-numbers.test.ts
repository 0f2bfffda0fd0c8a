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
