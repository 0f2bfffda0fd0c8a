/** Scans of one logical partition, which cached key lists serve, beside scans that always read the store. */
import { expect, test } from 'vitest';
import { modelClient, putOf } from '../../kit/model-client.ts';
import { RegionDeployment } from '../../kit/region-deployment.ts';

/** A scan with a filter uses no key list. */
const ANY_ITEM = { kind: 'defined', path: ['id'] };

test.each([1, 2])('key lists follow writes, merges, flushes and expiry, seed %i', async (seed) => {
  const container = { defaultTtl: -1 };
  const deployment = await RegionDeployment.open({
    regions: ['A', 'B'],
    multipleWriteRegions: true,
    seed,
    container,
  });
  const [a, b] = ['A', 'B'].map((name) => modelClient(deployment, name));
  const random = deployment.random.split('test');
  const below = (limit) => Math.floor(random.next() * limit);
  const anyId = () => `${random.pick(['a', '～', '😀'])}${below(12)}`;
  const write = () => {
    const [id, pk] = [anyId(), random.pick(['p', 'q'])];
    const put = putOf(
      { id, pk, n: below(1000) },
      { ttl: random.pick([-1, -1, 5]), isUnindexed: below(4) === 0 },
    );
    const change = below(3) === 0 ? { kind: 'delete' } : put;
    return random.pick([a, a, b]).modify(id, () => change, pk);
  };
  const anyScan = () => {
    const bound = () => (below(2) === 0 ? undefined : { value: anyId(), isInclusive: below(2) === 0 });
    const slices = [
      { from: 'a', to: `a${below(10)}` },
      { from: `～${below(10)}`, to: `😀${below(10)}` },
    ];
    const order = { from: bound(), to: bound(), isDescending: below(2) === 0, headId: anyId() };
    return {
      partitionKey: ['p'],
      order: below(3) === 0 ? { ...order, slices } : order,
      itemCountMax: random.pick([1, 3, 100]),
    };
  };
  const check = async () => {
    const scan = anyScan();
    const pages = await Promise.all([a.scan(scan), a.scan({ ...scan, filter: ANY_ITEM })]);
    const [listed, stored] = pages.map(({ head, rows }) => [head, ...rows].map(String));
    expect(listed).toEqual(stored);
    if (pages[0].continuation === undefined && pages[1].continuation !== undefined)
      expect((await a.scan({ ...scan, continuation: pages[1].continuation })).rows).toEqual([]);
  };
  for (let round = 0; round < 150; round++) {
    // These scans fill the list while the writes change it.
    await deployment.until(Promise.all([a.scan(anyScan()), write(), a.scan(anyScan()), write(), write()]));
    await deployment.run(random.pick([0, 0, 100, 4000]));
    for (let checks = 0; checks < 3; checks++) await deployment.until(check());
    const { partitions } = deployment.region('A');
    if (below(10) === 0)
      for (const number of partitions.numbers()) partitions.get(number).items.cache.clear();
  }
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});
