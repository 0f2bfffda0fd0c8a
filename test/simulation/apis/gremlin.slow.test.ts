import { expect, test } from 'vitest';
import { runApiWorkload } from '../../kit/api-deployment.ts';
import { createGraph, gremlinClient } from '../../kit/gremlin-client.ts';

test.each([1, 2])('Gremlin: regions converge, keys merge and no edge dangles, seed %i', async (seed) => {
  const keys = [];
  const kept = new Set();
  const dropped = [];
  let count = 0;
  const { vertices, edges } = await runApiWorkload(seed, {
    api: 'gremlin',
    connect: (endpoint) => gremlinClient(endpoint),
    async setUp({ endpoint, submit }) {
      await createGraph(endpoint);
      await submit("g.addV().property(id, 'hub').property('pk', 'hub')");
    },
    async step({ submit }, random) {
      const own = `v${count++}`;
      await submit("g.V('hub').property(own, 1)", { own });
      keys.push(own);
      await submit(
        "g.addV().property(id, own).property('pk', own).as('new').V().sample(3).addE('to').from('new')",
        { own },
      );
      kept.add(own);
      if (random.next() < 0.5) return;
      const victim = random.pick([...kept]);
      kept.delete(victim);
      dropped.push(...(await submit('g.V(victim).sideEffect(drop()).id()', { victim })));
    },
    read: async ({ submit }) => ({
      vertices: await submit('g.V().order()'),
      edges: await submit('g.E().order()'),
    }),
  });
  const ids = vertices.map(({ id }) => id);
  expect(Object.keys(vertices[0].properties)).toEqual(expect.arrayContaining(keys));
  expect(ids).toEqual(expect.arrayContaining([...kept, ...edges.flatMap(({ inV, outV }) => [inV, outV])]));
  expect(ids.filter((id) => dropped.includes(id))).toEqual([]);
  expect(Math.min(edges.length, dropped.length)).toBeGreaterThan(5);
});
