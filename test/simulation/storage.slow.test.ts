import { expect, test } from 'vitest';
import { makeProductDeployment } from './environment/product-deployment.ts';
import { simulate } from './environment/simulation.ts';
import { smallLogWorld, storageWorld } from './workloads/storage-worlds.ts';
import { SCALES } from './workloads/swarm.ts';

const SEEDS_MAX = 20;

test.each([
  {
    name: 'trims, splits, seeding and restores',
    events: ['logs trimmed', 'ranges split', 'partitions seeded', 'backups restored'],
    adjust: storageWorld('wipe', 'split', 'powerLoss'),
  },
  { name: 'damaged checkpoints', events: ['checkpoints damaged'], adjust: storageWorld('storeLoss') },
  ...[2, 3].map((regions) => ({
    name: `trims past one of ${regions} regions`,
    events: ['logs replaced by a seed', 'seeds that lack a local write'],
    adjust: smallLogWorld('isolate', 'powerLoss'),
    regions,
  })),
  {
    name: 'seeds that bring half a transaction',
    events: ['regions opened with half a transaction', 'snapshots of the bank judged'],
    adjust: (swarm) => ({ ...smallLogWorld('isolate', 'takeOffline')(swarm), hasBank: true }),
  },
])('every promise holds through $name', async ({ events, adjust, regions = 2 }) => {
  let missing = events;
  // With two regions, a seed has writes that its source never replicated.
  const excerpt = { regions };
  for (let seed = 0; missing.length > 0 && seed < SEEDS_MAX; seed++) {
    const { violations, counts } = await simulate({
      seed,
      adjust,
      excerpt,
      scale: SCALES.brief,
      makeDeployment: makeProductDeployment,
    });
    expect(violations, `seed ${seed}`).toEqual([]);
    missing = missing.filter((event) => !counts.get(event));
  }
  expect(missing).toEqual([]);
});
