import { expect } from 'vitest';
import { accountResourceId } from '../../../src/api/protocol/index.ts';
import { locations, provide, story } from './service-kit.ts';

const REGION = { regions: ['West US'], nodes: ['A1', 'A2'] };
const isWarm = (cluster, name) => cluster.running.get(name).host.warmUp.isOver();
const createTenant = (cluster) =>
  provide(cluster, 'PUT', accountResourceId('shop'), { properties: { locations: locations('A') } });

async function restart(cluster, name) {
  cluster.crash(name);
  await cluster.start(name);
}

for (const shards of [1, 4])
  story(
    `with ${shards} shards, a node is warm only after it has reached its log`,
    { ...REGION, shards },
    async (cluster) => {
      await cluster.until(() => isWarm(cluster, 'A1') && isWarm(cluster, 'A2'));
      cluster.logs.A.cut.add('A2');
      await restart(cluster, 'A2');
      await cluster.until(() => cluster.running.get('A2').node.isReady);
      for (let second = 0; second < 130; second++) {
        expect(isWarm(cluster, 'A2')).toBe(false);
        await cluster.sleep(1_000);
      }
      cluster.logs.A.cut.clear();
      await cluster.until(() => isWarm(cluster, 'A2'));
      const held = [...cluster.running.get('A2').node.shards.values()];
      expect(held.map((shard) => shard.isWarm)).toEqual(Array(shards).fill(true));
      if (shards > 1) expect(held.filter((shard) => shard.leased)).toHaveLength(2);
      cluster.logs.A.isDown = true;
      await cluster.sleep(10_000);
      expect(isWarm(cluster, 'A2'), 'an outage takes no node out of the service').toBe(true);
    },
  );

story("a node waits for a tenant's shards, but not for ever", REGION, async (cluster) => {
  await createTenant(cluster);
  await restart(cluster, 'A2');
  await cluster.until(() => isWarm(cluster, 'A2'));
  expect(cluster.running.get('A2').tenants.get('shop')().shards.get(0).isWarm).toBe(true);

  const poll = () => Promise.reject(new Error('unreachable'));
  cluster.tamper = (home, stream) => (stream.startsWith('origin') ? home : { ...home, poll });
  await restart(cluster, 'A2');
  await cluster.until(() => cluster.running.get('A2').node.shards.get(0)?.isWarm);
  expect(isWarm(cluster, 'A2')).toBe(false);
  await cluster.sleep(121_000);
  expect(isWarm(cluster, 'A2')).toBe(true);
});

story("the stores of all accounts share the node's memory", { ...REGION, shards: 8 }, async (cluster) => {
  const caches = () =>
    [...cluster.running.get('A1').storeMemory.values()].map(({ cacheBytes }) => cacheBytes >> 20);
  await cluster.until(() => caches().length === 8);
  expect(caches()).toEqual(Array(8).fill(32));
  await createTenant(cluster);
  await cluster.until(() => caches().length === 16);
  expect(caches().slice(8)).toEqual(Array(8).fill(16));
});
