import { afterEach, beforeEach, expect, test } from 'vitest';
import { ViewsForgetfulError } from '../../../src/partition/index.ts';
import { DiskOutdatedError } from '../../../src/replication/index.ts';
import { PATH, RegionDeployment } from '../../kit/region-deployment.ts';

let deployment: RegionDeployment;

beforeEach(async () => {
  deployment = await RegionDeployment.open({ multipleWriteRegions: true });
});

afterEach(() => deployment.close());

const write = (id: string) => deployment.until(deployment.write('A', id, id));
const read = (name: string, id: string) => deployment.until(deployment.read(name, id));

test('a region on an older copy of its disk is detected, replicates nothing, and can be wiped', async () => {
  await write('before');
  const restore = deployment.copyDisk('A');
  await write('after');
  await deployment.run(1_000);
  deployment.crash('A');
  restore();
  await deployment.start('A');
  await deployment.until(deployment.write('A', 'second life', 1)).catch(() => undefined);
  await deployment.run(5_000);
  expect(deployment.failures).not.toEqual([]);
  for (const failure of deployment.failures) expect(failure).toBeInstanceOf(DiskOutdatedError);
  expect(String(deployment.failures[0])).toContain('Wipe the region');
  expect(await read('B', 'second life')).toBeUndefined();
  deployment.crash('A');
  await deployment.wipe('A');
  await deployment.start('A');
  await deployment.run(5_000);
  for (const name of deployment.names) {
    expect([await read(name, 'before'), await read(name, 'after')]).toEqual(['before', 'after']);
  }
});

/**
 * Creates an item, copies the disk of C, then deletes the item and lets all regions collect the tombstone.
 */
async function deleteBehindCopy(): Promise<() => void> {
  await write('x');
  await deployment.run(2_000);
  const restore = deployment.copyDisk('C');
  await deployment.until(deployment.items('A').delete({ path: PATH, partitionKey: ['p'], id: 'x' }));
  await deployment.run(5_000);
  for (const name of deployment.names) {
    expect(
      deployment
        .region(name)
        .status()
        .partitions.map(({ tombstones }) => tombstones),
    ).toEqual([0]);
  }
  return restore;
}

test('an outdated disk is detected before any entry replicates, even if it lost no own write', async () => {
  const restore = await deleteBehindCopy();
  const known = deployment.region('C').status().partitions[0]?.vector;
  deployment.crash('C');
  restore();
  deployment.isolate('C');
  await deployment.start('C');
  expect(await read('C', 'x'), 'what the copy has').toBe('x');
  await deployment.until(deployment.write('C', 'x', 'of the dead'));
  deployment.heal();
  await deployment.run(10_000);
  expect(deployment.failures).not.toEqual([]);
  for (const failure of deployment.failures) expect(failure).toBeInstanceOf(DiskOutdatedError);
  for (const name of ['A', 'B']) {
    expect(deployment.region(name).status().partitions[0]?.vector, 'nothing came of it').toEqual(known);
    expect(await read(name, 'x')).toBeUndefined();
  }
  expect(deployment.region('C').status().partitions[0]?.vector, 'nothing went to it').not.toEqual(known);
  deployment.crash('C');
  deployment.failures.length = 0;
  await deployment.wipe('C');
  await deployment.start('C');
  await deployment.run(5_000);
  await deployment.until(deployment.write('C', 'y', 'again'));
  await deployment.run(1_000);
  expect(deployment.failures, 'a region that begins anew is let in').toEqual([]);
  for (const name of deployment.names) {
    expect([await read(name, 'x'), await read(name, 'y')]).toEqual([undefined, 'again']);
  }
});

test('an outdated disk is also detected after the membership has changed', async () => {
  const restore = await deleteBehindCopy();
  deployment.isolate('C');
  deployment.crash('C');
  restore();
  deployment.crash('B');
  await deployment.wipe('B');
  await deployment.start('B');
  await deployment.run(5_000);
  await deployment.start('C');
  await deployment.until(deployment.write('C', 'x', 'of the dead'));
  deployment.heal();
  deployment.cut('B', 'C');
  await deployment.run(10_000);
  expect(deployment.failures[0]).toBeInstanceOf(DiskOutdatedError);
  for (const name of ['A', 'B']) expect(await read(name, 'x')).toBeUndefined();
});

test('an outdated disk is detected from the collection horizon after all regions restart', async () => {
  const restore = await deleteBehindCopy();
  // By then the stores are flushed, together with their collection horizons.
  await deployment.run(3_000);
  for (const name of deployment.names) deployment.crash(name);
  restore();
  deployment.isolate('C');
  for (const name of deployment.names) await deployment.start(name);
  await deployment.until(deployment.write('C', 'x', 'of the dead'));
  deployment.heal();
  await deployment.run(10_000);
  expect(deployment.failures[0]).toBeInstanceOf(DiskOutdatedError);
  for (const name of ['A', 'B']) expect(await read(name, 'x')).toBeUndefined();
});

test('a region rebuilds its views when a relayed write needs merge state that it collected', async () => {
  const restore = await deleteBehindCopy();
  deployment.crash('C');
  restore();
  deployment.isolate('C');
  // B is wiped, and so knows nothing of the position of C.
  deployment.crash('B');
  await deployment.wipe('B');
  await deployment.start('B');
  await deployment.run(5_000);
  await deployment.start('C');
  await deployment.until(deployment.write('C', 'x', 'of the dead'));
  deployment.heal();
  deployment.cut('A', 'C');
  await deployment.run(10_000);
  expect(deployment.failures).not.toEqual([]);
  for (const failure of deployment.failures) expect(failure).toBeInstanceOf(ViewsForgetfulError);
  deployment.failures.length = 0;
  deployment.crash('A');
  deployment.loseStore('A');
  await deployment.start('A');
  await deployment.run(10_000);
  expect(deployment.failures).toEqual([]);
  const vectors = deployment.names.map((name) => deployment.region(name).status().partitions[0]?.vector);
  expect(vectors).toEqual([vectors[0], vectors[0], vectors[0]]);
  for (const name of deployment.names) {
    expect(await read(name, 'x'), 'the delete had seen what the write replaced').toBeUndefined();
  }
});

test('a rebuilt store and a power loss are not mistaken for an outdated disk', async () => {
  await write('x');
  await deployment.run(2_000);
  for (const name of deployment.names) {
    deployment.crash(name);
    deployment.loseStore(name);
    await deployment.start(name);
    await deployment.run(2_000);
  }
  await write('y');
  await deployment.run(2_000);
  expect(deployment.failures).toEqual([]);
  for (const name of deployment.names) expect(await read(name, 'y')).toBe('y');
});

test('an older copy is accepted if it lacks only writes that were never replicated', async () => {
  await write('before');
  await deployment.run(1_000);
  deployment.isolate('A');
  const restore = deployment.copyDisk('A');
  await write('known to nobody else');
  await deployment.run(1_000);
  deployment.crash('A');
  restore();
  await deployment.start('A');
  deployment.heal();
  await deployment.run(5_000);
  await write('later');
  await deployment.run(1_000);
  expect(deployment.failures).toEqual([]);
  for (const name of deployment.names) expect(await read(name, 'later')).toBe('later');
});

test('an outdated disk is detected even after it reused counters and its range was split', async () => {
  const restore = deployment.copyDisk('A');
  await write('lost');
  await deployment.run(1_000);
  deployment.crash('A');
  restore();
  deployment.isolate('A');
  await deployment.start('A');
  await write('in its place');
  const [containerRid = ''] = Object.keys(deployment.directory.state.containers);
  await deployment.until(deployment.directory.execute({ kind: 'beginSplit', containerRid, rangeId: '0' }));
  await deployment.run(5_000);
  expect(deployment.region('A').status().partitions).toHaveLength(2);
  deployment.heal();
  await deployment.run(5_000);
  expect(deployment.failures[0]).toBeInstanceOf(DiskOutdatedError);
});
