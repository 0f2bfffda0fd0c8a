import { expect, test } from 'vitest';
import { RegionDeployment } from '../../../test/kit/region-deployment.ts';
import { PROBE_PATH } from '../../account/index.ts';
import { Prober } from './prober.ts';

const policy = (level) => ({ level, stalenessOperations: 100_000, stalenessSeconds: 300 });
const LEVELS = ['Strong', 'BoundedStaleness', 'Session', 'ConsistentPrefix', 'Eventual'];

test.each(LEVELS)('at %s, cuts, a crash and a failover cause no violation', async (level) => {
  const world = await RegionDeployment.open({ consistency: policy(level), settings: { probeSeconds: 1 } });
  await world.run(4000);
  world.isolate('C');
  await world.run(4000);
  world.heal();
  world.crash('B');
  await world.start('B');
  await world.run(8000);
  await world.until(world.changes.failOver('B'));
  await world.run(5000);
  for (const name of ['A', 'B']) {
    const { probes } = world.region(name).metrics().usage;
    expect(probes.map(({ violations }) => violations)).toEqual([0, 0, 0]);
  }
  expect(world.failures).toEqual([]);
});

test('users can neither see nor reach the probes', async () => {
  const world = await RegionDeployment.open({ settings: { probeSeconds: 1 } });
  await world.run(3000);
  const { resources, items } = world.region('A').engine;
  const { usage } = world.region('A').metrics();
  expect(usage.probes).toHaveLength(3);
  for (const list of [usage.containers, resources.listDatabases(), resources.listOffers()])
    expect(list).toHaveLength(1);
  expect(await world.refusal(() => resources.deleteDatabase(PROBE_PATH.database))).toBe('NotFound');
  expect(await world.refusal(() => items.list({ path: PROBE_PATH }))).toBe('OwnerNotFound');
});

test('write regions that race to create the probe container skip no probe', async () => {
  const world = await RegionDeployment.open({ multipleWriteRegions: true, settings: { probeSeconds: 1 } });
  await world.run(3000);
  for (const name of world.names)
    expect(
      world
        .region(name)
        .metrics()
        .usage.probes.map(({ skipped }) => skipped),
    ).toEqual([0, 0, 0]);
});

const stale = () => [0, 0];
const reordered = (version) => [version - 1, version];

test.each([
  ['Strong', stale, 3],
  ['Session', stale, 3],
  ['BoundedStaleness', stale, 1],
  ['ConsistentPrefix', stale, 0],
  ['ConsistentPrefix', reordered, 3],
  ['Eventual', reordered, 0],
])('at %s, a replica that is %o gives %i violations in three rounds', async (level, faulty, violations) => {
  let [nowMs, written] = [0, 0];
  const state = {
    regions: [{ name: 'A' }, { name: 'B' }],
    handover: null,
    consistency: policy(level),
    containers: { c: { rid: 'c' } },
  };
  const items = {
    async upsert({ body }) {
      written = JSON.parse(body).version;
      return {};
    },
    async readMany({ servedBy }) {
      const versions = servedBy === 'B' ? faulty(written) : [written, written];
      return { keyIndexes: [0, 1], rows: versions.map((version) => JSON.stringify({ version })) };
    },
  };
  const runtime = { nowMs: () => nowMs, monotonicMs: () => nowMs };
  const directory = { state, execute: async () => undefined };
  const prober = new Prober({ runtime, directory, items, region: 'A', origin: 1, intervalMs: 1 });
  for (nowMs of [200_000, 400_000, 600_000]) await prober.tick();
  expect(prober.snapshot()).toEqual([
    { target: 'A', reads: 3, violations: 0, skipped: 0 },
    { target: 'B', reads: 3, violations, skipped: 0 },
  ]);
});
