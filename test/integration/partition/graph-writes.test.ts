import { expect, test, vi } from 'vitest';
import { DirtyItem, DirtyItems } from '../../../src/partition/dirty/dirty-item.ts';
import { openApiDeployment } from '../../kit/api-deployment.ts';
import { createGraph, gremlinClient } from '../../kit/gremlin-client.ts';

test.each([
  "g.V('a').addE('new').to(V('b'))",
  "g.V().has('n', 1).coalesce(outE('new'), addE('new').to(V('b')))",
  "g.mergeE([(label): 'new', (OUT): 'b', (IN): 'a'])",
])('the lookups of %s do not visit the unflushed items', async (script) => {
  const { regions, endpoint } = await openApiDeployment('gremlin', { regions: ['A'] });
  const run = (text) => regions.until(gremlinClient(endpoint('A')).submit(text));
  await regions.until(createGraph(endpoint('A')));
  await run("g.addV().property(id, 'a').property('n', 1).addV().property(id, 'b')");
  await run(`g.inject([${[...Array(300).keys()]}]).unfold().addV('filler').iterate()`);
  await run(script);
  const lookups = vi.spyOn(DirtyItems.prototype, 'snapshot');
  const visits = vi.spyOn(DirtyItem.prototype, 'form', 'get');
  try {
    expect(await run(script)).toHaveLength(1);
    expect(lookups.mock.contexts[0].size).toBeGreaterThan(300);
    expect(visits.mock.calls.length).toBeLessThan(50);
  } finally {
    lookups.mockRestore();
    visits.mockRestore();
  }
  await regions.close();
});
