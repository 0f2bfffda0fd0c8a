import { afterEach, expect, test } from 'vitest';
import { normalizeContainer } from '../../../src/resource/index.ts';
import { RegionDeployment } from '../../kit/region-deployment.ts';

const K = 12;
const T_MS = 20_000;
const consistency = { level: 'BoundedStaleness', stalenessOperations: K, stalenessSeconds: T_MS / 1000 };

let deployment: RegionDeployment;
let serial = 0;

afterEach(async () => {
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

async function open(regions, multipleWriteRegions = true) {
  deployment = await RegionDeployment.open({ regions, consistency, multipleWriteRegions });
}

/** Writes in each of the regions until it refuses. Gives the number of acknowledged writes. */
async function fill(...regions) {
  let count = 0;
  for (const region of regions)
    while ((await deployment.refusal(deployment.write(region, `w${serial++}`, 1))) === undefined) {
      count++;
      // Regions that are not cut off keep up.
      await deployment.run(100);
    }
  return count;
}

const assign = (region, role) => deployment.until(deployment.changes.changeRole(region, role));

test.each([2, 3, 4, 5])(
  'a region that is cut off lacks at most K writes of %i write regions',
  async (count) => {
    const [reader, ...others] = ['A', 'B', 'C', 'D', 'E'].slice(0, count);
    await open([reader, ...others]);
    deployment.isolate(reader);
    expect(await fill(...others)).toBe(K);
    expect(await deployment.refusal(deployment.read(reader, 'x')), 'its lease still holds').toBeUndefined();
  },
);

test('with K below the number of write regions, a write waits for the other regions', async () => {
  const tiny = { ...consistency, stalenessOperations: 1 };
  deployment = await RegionDeployment.open({ consistency: tiny, multipleWriteRegions: true });
  for (const value of [1, 2, 3]) {
    await deployment.until(deployment.write('A', 'x', value));
    expect(await deployment.until(deployment.read('C', 'x'))).toBe(value);
  }
  deployment.isolate('C');
  for (const region of ['A', 'B'])
    expect(await deployment.refusal(deployment.write(region, 'y', 1))).toBe('RequestTimeout');
});

test('a read region takes no share of K', async () => {
  await open(['A', 'B', 'C', 'D']);
  await assign('C', 'read');
  await deployment.run(T_MS);
  deployment.isolate('D');
  expect(await fill('A', 'B')).toBe(K);
});

test('a region that becomes a read region leaves no room for more than K', async () => {
  await open(['A', 'B', 'C']);
  await assign('C', 'read');
  await deployment.run(T_MS);
  deployment.isolate('C');
  const before = await fill('B');
  await assign('B', 'read');
  expect(before + (await fill('A'))).toBeLessThanOrEqual(K);
});

test.each([
  ['promoted', async () => assign('D', 'read-write'), 'D'],
  ['added', async () => deployment.until(deployment.changes.add('E')), 'E'],
])('a region stops reading when a %s write region takes it beyond K', async (_, change, newcomer) => {
  await open(['A', 'B', 'C', 'D']);
  await assign('D', 'read');
  await deployment.run(T_MS);
  // C hears nothing of A and B, and keeps its leases for T/2.
  deployment.isolate('C');
  deployment.cut('C', newcomer);
  expect(await fill('A', 'B')).toBe(K);
  await change();
  expect(await fill(newcomer)).toBeGreaterThan(0);
  expect(await deployment.refusal(deployment.read('C', 'x'))).toBe('ServiceUnavailable');
});

test('a new write region waits until every region has heard of it', async () => {
  await open(['A', 'B', 'C']);
  await assign('B', 'read');
  deployment.machine('C').pause();
  expect(await deployment.refusal(deployment.changes.changeRole('B', 'write'))).toBe('ServiceUnavailable');
  await deployment.until(deployment.changes.add('D'));
  expect(await deployment.refusal(deployment.write('D', 'x', 1))).toBe('WriteForbidden');
  deployment.machine('C').resume();
  await deployment.run(5_000);
  expect(await deployment.refusal(deployment.write('D', 'x', 1))).toBeUndefined();
});

test('reads go on while write regions come and go', async () => {
  await open(['A', 'B', 'C']);
  let isOver = false;
  const reading = (async () => {
    while (!isOver) {
      await Promise.all(['A', 'B', 'C'].map((region) => deployment.read(region, 'x')));
      await deployment.runtime.sleep(10, 'think');
    }
  })();
  for (const role of ['read', 'write', 'read', 'read-write']) {
    await assign('B', role);
    await deployment.run(1_500);
  }
  await deployment.until(deployment.changes.add('D'));
  await deployment.run(1_500);
  isOver = true;
  expect(await deployment.refusal(reading)).toBeUndefined();
});

test.each([false, true])(
  'a forced failover loses at most T of writes, over all containers and a restart (several writers: %s)',
  async (isMultiple) => {
    await open(['A', 'B', 'C'], isMultiple);
    const { directory, runtime } = deployment;
    const [databaseRid] = Object.keys(directory.state.databases);
    const containers = ['c0', 'c1', 'c2', 'c3', 'c4', 'c5', 'c6', 'c7'];
    for (const id of containers) {
      const definition = normalizeContainer({ id, partitionKey: { paths: ['/pk'], kind: 'Hash' } });
      await deployment.until(
        directory.execute({ kind: 'createContainer', databaseRid, definition, timeMs: 0 }),
      );
    }
    await deployment.run(2_000);
    deployment.isolate('A');
    const acknowledgedAtMs = [];
    for (const [index, container] of containers.entries()) {
      if (index === 5) {
        deployment.crash('A');
        await deployment.start('A');
      }
      const target = { path: { database: 'd', container }, partitionKey: ['p'] };
      const write = deployment.items('A').upsert({ ...target, body: Buffer.from('{"id":"x","pk":"p"}') });
      const refusal = await deployment.refusal(write);
      if (refusal === undefined) acknowledgedAtMs.push(runtime.elapsedMs);
      else expect(refusal).toBe('StalenessBoundReached');
      await deployment.run(0.4 * T_MS);
    }
    await deployment.until(deployment.changes.takeOffline('A'));
    expect(acknowledgedAtMs).toHaveLength(3);
    expect(acknowledgedAtMs.at(-1) - acknowledgedAtMs[0]).toBeLessThanOrEqual(T_MS);
    expect(await deployment.refusal(deployment.write('B', 'x', 1))).toBeUndefined();
  },
);
