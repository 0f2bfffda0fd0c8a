import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { PATH, RegionDeployment, type RegionDeploymentOptions } from '../../kit/region-deployment.ts';

/**
 * Tests the consistency guarantees when a second fault begins before the first is over. A is the first write
 * region.
 */

const STRONG = { level: 'Strong', stalenessOperations: 100_000, stalenessSeconds: 300 } as const;
const BOUNDED = { level: 'BoundedStaleness', stalenessOperations: 3, stalenessSeconds: 5 } as const;

let deployment: RegionDeployment;

const write = (region: string, value: number) => deployment.until(deployment.write(region, 'x', value));
const read = (region: string) => deployment.until(deployment.read(region, 'x'));
const takeOffline = (region: string) => deployment.until(deployment.changes.takeOffline(region));
const replaceDisk = (region: string) => deployment.until(deployment.replaceDisk(region));

/** Starts the regions, each with `x` = 1. */
async function begin(options: RegionDeploymentOptions): Promise<void> {
  deployment = await RegionDeployment.open(options);
  await write('A', 1);
  await deployment.run(2_000);
}

async function restart(region: string): Promise<void> {
  await deployment.start(region);
  await deployment.run(8_000);
}

afterEach(async () => {
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

describe('a region with an empty disk', () => {
  test('at Strong is not admitted after hearing only from a lagging region', async () => {
    await begin({ consistency: STRONG });
    deployment.crash('C');
    await deployment.run(8_000);
    await write('A', 2);
    deployment.crash('B');
    await takeOffline('B');
    await replaceDisk('A');
    await restart('C');
    expect(deployment.isAdmitted('A'), 'only B has the second write').toBe(false);
    await restart('B');
    expect(await read('A')).toBe(2);
  });

  test('waits for a member of the quorum set that was never admitted itself', async () => {
    await begin({ consistency: STRONG });
    deployment.isolate('B');
    await takeOffline('B');
    deployment.crash('C');
    await deployment.wipe('C');
    await deployment.start('C', { awaitsAdmission: true });
    await deployment.run(8_000);
    await write('A', 2);
    deployment.crash('C');
    deployment.crash('A');
    deployment.heal();
    await replaceDisk('A');
    expect(deployment.isAdmitted('A'), 'only C has the second write').toBe(false);
    await restart('C');
    expect(await read('A')).toBe(2);
  });

  test('at Strong is not admitted before it has an unacknowledged delete of its old origin', async () => {
    await begin({ consistency: STRONG });
    deployment.isolate('B');
    deployment
      .items('A')
      .delete({ path: PATH, id: 'x', partitionKey: ['p'] })
      .catch(() => undefined);
    await deployment.run(100);
    deployment.crash('C');
    deployment.crash('A');
    deployment.heal();
    await replaceDisk('A');
    expect(deployment.isAdmitted('A'), 'only C has the delete').toBe(false);
    await restart('C');
    await write('A', 2);
    expect(await read('C')).toBe(2);
  });

  test('stops waiting for a silent region once that is taken offline', async () => {
    await begin({ consistency: STRONG });
    deployment.crash('C');
    await replaceDisk('A');
    await takeOffline('C');
    await deployment.run(8_000);
    expect(await read('A')).toBe(1);
  });

  test('does not assume that an offline region is within the staleness bound', async () => {
    await begin({ consistency: BOUNDED });
    deployment.crash('C');
    await takeOffline('C');
    await write('A', 2);
    await deployment.run(10_000);
    deployment.crash('B');
    await replaceDisk('A');
    await restart('C');
    expect(deployment.isAdmitted('A')).toBe(false);
    await restart('B');
    expect(await read('A')).toBe(2);
  });

  test('does not wait for writes that only an offline region has', async () => {
    await begin({ consistency: STRONG });
    deployment.isolate('A');
    deployment.write('A', 'y', 9).catch(() => undefined);
    await deployment.run(100);
    await takeOffline('A');
    await deployment.run(4_000);
    await write('B', 2);
    await replaceDisk('B');
    expect(deployment.isAdmitted('B')).toBe(true);
    expect(await read('B')).toBe(2);
  });

  test('needs no second answer from a region that it has heard', async () => {
    await begin({ consistency: STRONG });
    deployment.isolate('A');
    await replaceDisk('A');
    deployment.crash('C');
    await deployment.run(6_000);
    deployment.heal();
    await deployment.run(10_000);
    expect(deployment.isAdmitted('A')).toBe(true);
  });

  test('cannot hand over the write role before it has caught up', async () => {
    await begin({ consistency: BOUNDED });
    deployment.isolate('B');
    await write('A', 2);
    await deployment.run(10_000);
    deployment.crash('C');
    await replaceDisk('A');
    expect(await deployment.refusal(deployment.changes.failOver('B'))).toBe('ServiceUnavailable');
  });
});

test('at Strong a region whose removal was refused can still take over', async () => {
  await begin({ consistency: STRONG, regions: ['A', 'B'] });
  deployment.crash('A');
  expect(await deployment.refusal(deployment.changes.remove('B', { isForced: false }))).toBe(
    'ServiceUnavailable',
  );
  await takeOffline('A');
  expect(await read('B')).toBe(1);
});

test('regions connect over links whose round trip exceeds the silence timeout', async () => {
  await begin({ link: { delayMs: 1_400 } });
  await deployment.run(10_000);
  expect(await read('B')).toBe(1);
});

describe('the staleness bound', () => {
  test('counts the writes of the previous write region', async () => {
    await begin({ consistency: BOUNDED });
    deployment.isolate('C');
    await write('A', 2);
    await write('A', 3);
    await deployment.until(deployment.changes.failOver('B'));
    await write('B', 4);
    expect(await deployment.refusal(() => deployment.write('B', 'x', 5))).toBe('StalenessBoundReached');
  });

  test('holds while a region catches up with the previous write region', async () => {
    await begin({ consistency: { ...BOUNDED, stalenessOperations: 1_000 } });
    deployment.isolate('C');
    const bulk = Array.from({ length: 60 }, (_, n) => deployment.write('A', `bulk${n}`, 'z'.repeat(400_000)));
    await deployment.until(Promise.all(bulk));
    await write('A', 2);
    await deployment.run(20_000);
    await deployment.until(deployment.changes.failOver('B'));
    deployment.heal();
    const reads: Promise<unknown>[] = [];
    while (reads.length < 200) {
      reads.push(deployment.read('C', 'x').catch(() => 'refused'));
      await deployment.run(20);
    }
    const seen = await deployment.until(Promise.all(reads));
    expect(seen).not.toContain(1);
    expect(seen).toContain(2);
  });

  test('holds for what batches and scripts read in a write region that is cut off', async () => {
    await begin({ consistency: BOUNDED, multipleWriteRegions: true });
    const { items, scripts } = deployment.region('C').engine;
    await deployment.until(
      scripts.create({ ...PATH, kind: 'storedProcedure' }, { id: 's', body: '() => {}' }),
    );
    deployment.isolate('C');
    await deployment.run(10_000);
    const scope = { path: PATH, partitionKey: ['p'] };
    const batch = { ...scope, operations: [{ kind: 'read', id: 'x' }] } as const;
    const triggered = { ...scope, id: 'x', triggers: { pre: ['t'], post: [] } };
    expect(await deployment.refusal(() => items.delete(triggered))).toBe('ServiceUnavailable');
    const execution = { ...scope, id: 's', arguments: [], isLogging: false };
    expect(await deployment.refusal(() => items.batch(batch))).toBe('ServiceUnavailable');
    expect(await deployment.refusal(() => scripts.execute(execution))).toBe('ServiceUnavailable');
    expect(await deployment.refusal(() => items.batch({ ...batch, consistency: 'Session' }))).toBeUndefined();
  });

  test('outranks failover priority when the write region is lost', async () => {
    await begin({ consistency: BOUNDED });
    deployment.isolate('B');
    await write('A', 2);
    await deployment.run(20_000);
    deployment.crash('A');
    await takeOffline('A');
    expect(await deployment.refusal(deployment.read('B', 'x'))).toBe('ServiceUnavailable');
    expect(await read('C')).toBe(2);
  });
});

describe('when the level is raised', () => {
  const raise = (consistency: typeof STRONG | typeof BOUNDED) =>
    deployment.until(
      deployment.directory.execute({ kind: 'changeConsistency', consistency, isUnsafe: true }),
    );

  test.each([STRONG, BOUNDED])('a longer, earlier lease is void at $level', async (consistency) => {
    await begin({ consistency: { ...BOUNDED, stalenessSeconds: 300 } });
    await raise(consistency);
    await deployment.run(5_000);
    deployment.isolate('C');
    await write('A', 2);
    await deployment.run(6_000);
    expect(await deployment.refusal(deployment.read('C', 'x'))).toBe('ServiceUnavailable');
  });

  test('no region joins the quorum set before it has all acknowledged writes', async () => {
    await begin({});
    deployment.isolate('A');
    await write('A', 2);
    await raise(STRONG);
    expect(await deployment.refusal(deployment.changes.takeOffline('A'))).toBe('ServiceUnavailable');
    deployment.heal();
    await deployment.run(5_000);
    await takeOffline('A');
    expect(await read('B')).toBe(2);
  });
});

describe('when one of several write regions is removed while it is cut off', () => {
  const refusal = () => deployment.refusal(() => deployment.read('A', 'x'));
  const remove = (isForced = false) => deployment.changes.remove('C', { isForced });

  beforeEach(async () => {
    await begin({ consistency: BOUNDED, multipleWriteRegions: true });
    deployment.isolate('C');
    await write('C', 2);
    // Lacking this write keeps C from serving again at once.
    await deployment.until(deployment.write('A', 'y', 1));
  });

  test('its writes count against the bound of the others until it has left', async () => {
    const removal = remove();
    await deployment.run(8_000);
    expect(await refusal()).toBe('ServiceUnavailable');
    deployment.heal();
    await deployment.until(removal);
    await deployment.run(1_000);
    expect([await read('A'), await read('B')]).toEqual([2, 2]);
  });

  test('its writes still count against the bound after the removal has failed', async () => {
    expect(await deployment.refusal(remove)).toBe('ServiceUnavailable');
    expect(await refusal()).toBe('ServiceUnavailable');
    deployment.heal();
    await deployment.run(5_000);
    expect([await read('A'), await read('B'), await read('C')]).toEqual([2, 2, 2]);
  });

  test('a forced removal lets the others read again', async () => {
    expect(await deployment.refusal(remove)).toBe('ServiceUnavailable');
    expect(await deployment.until(remove(true))).toEqual({ isDrained: false });
    await deployment.run(1_000);
    expect(await read('A')).toBe(1);
  });

  test('taking it offline lets the others read again, and loses no write', async () => {
    expect(await deployment.refusal(remove)).toBe('ServiceUnavailable');
    await takeOffline('C');
    await deployment.run(1_000);
    expect(await read('A')).toBe(1);
    deployment.heal();
    await deployment.until(deployment.changes.bringOnline('C'));
    await deployment.run(5_000);
    expect([await read('A'), await read('B'), await read('C')]).toEqual([2, 2, 2]);
  });

  test('the others do not wait for it if it was taken offline before', async () => {
    await takeOffline('C');
    const removal = remove(true);
    await deployment.run(8_000);
    expect(await read('A')).toBe(1);
    await deployment.until(removal);
  });
});
