import { expect, test } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { createGraph, gremlinClient } from '../../../kit/gremlin-client.ts';
import { seeds } from '../../../kit/properties.ts';

const IDS = [...'abcde'];
const HOPS = [
  "out().in().values('n')",
  "bothE().has('w', gt(2)).otherV().values('n')",
  "has('n', gt(3)).inE().values('w')",
];

test.each(seeds(12))(
  'cached hops equal the stored ones after concurrent writes in two regions, seed %i',
  async (seed) => {
    const { regions, endpoint } = await openApiDeployment('gremlin', { seed, regions: ['A', 'B'] });
    const random = regions.random.split('writes');
    const submit = (region, script) => gremlinClient(endpoint(region)).submit(script);
    const path = { database: 'db', container: 'graph' };
    const add = (id) =>
      `g.V('${id}').fold().coalesce(unfold(), addV().property(id, '${id}').property('pk', '${id}').property('n', 0))`;
    const write = (region) => {
      const [id, other, n] = [random.pick(IDS), random.pick(IDS), random.integer(1, 9)];
      // The NoSQL API leaves a vertex's edges behind, and they attach to the one that it writes next.
      const body = Buffer.from(JSON.stringify({ id, pk: id, n }));
      const change = random.pick([{ kind: 'delete' }, { kind: 'put', body }, { kind: 'put', body }]);
      if (random.chance(0.25))
        return endpoint(region).engine.items.modify({ path, id, partitionKey: [id] }, () => change);
      const link = `as('a').V('${other}').addE('e').from('a').property('w', ${n})`;
      const steps = [
        link,
        link,
        link,
        `property(single, 'n', ${n})`,
        `outE().property('w', ${n})`,
        'inE().limit(1).drop()',
        'drop()',
      ];
      return submit(region, `${add(id)}.${random.pick(steps)}`);
    };
    const traversal = `union(${IDS.flatMap((id) => HOPS.map((hop) => `V('${id}').${hop}.order().fold()`))})`;
    await regions.until(createGraph(endpoint('A')));
    await regions.run(500);
    for (let round = 0; round < 40; round++) {
      await regions.until(Promise.all([submit('A', `g.${traversal}`), write('A'), write('B')]));
      await regions.until(Promise.all([submit('A', `g.${traversal}`), write('A')]));
      await regions.run(500);
      // A request with a writing step does not use the cache.
      const stored = await regions.until(submit('A', `g.V('none').drop(); g.${traversal}`));
      expect(await regions.until(submit('A', `g.${traversal}`)), `round ${round}`).toEqual(stored);
    }
    await regions.close();
    expect(regions.failures).toEqual([]);
  },
  60_000,
);
