import { afterEach, expect, test } from 'vitest';
import { takesWrites } from '../../../src/account/index.ts';
import { RegionDeployment } from '../../kit/region-deployment.ts';

let deployment: RegionDeployment;
const policy = (level) => ({ level, stalenessOperations: 100, stalenessSeconds: 5 });
const assign = (region, role) => deployment.refusal(deployment.changes.changeRole(region, role));
const writers = () => deployment.names.filter((name) => takesWrites(deployment.directory.state, name)).sort();

afterEach(async () => {
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

test.each(['Session', 'BoundedStaleness'])(
  '%s: a region that has become a read region can be destroyed without losing a write',
  async (level) => {
    const link = { delayMs: 200 };
    deployment = await RegionDeployment.open({
      consistency: policy(level),
      multipleWriteRegions: true,
      link,
    });
    const acknowledged = [];
    const load = async () => {
      for (let n = 0; ; n++) {
        await deployment.write('A', `a${n}`, n);
        acknowledged.push(n);
        await deployment.runtime.sleep(20, 'think');
      }
    };
    const ended = load().catch(({ code }) => code);
    await deployment.run(500);
    expect(await assign('A', 'read')).toBeUndefined();
    deployment.crash('A');
    expect(await deployment.until(ended)).toBe('WriteForbidden');
    expect(acknowledged.length).toBeGreaterThan(10);
    for (const region of ['B', 'C']) {
      const reads = acknowledged.map((n) => deployment.read(region, `a${n}`, { consistency: 'Eventual' }));
      expect(await deployment.until(Promise.all(reads))).toEqual(acknowledged);
    }
  },
);

test('a region that cannot hand over its writes keeps its role', async () => {
  deployment = await RegionDeployment.open({ multipleWriteRegions: true });
  deployment.isolate('A');
  await deployment.until(deployment.write('A', 'x', 1));
  expect(await assign('A', 'read')).toBe('ServiceUnavailable');
  expect(await deployment.refusal(deployment.write('A', 'x', 2))).toBeUndefined();
});

test('a restart during a change restores the old role', async () => {
  deployment = await RegionDeployment.open({ multipleWriteRegions: true });
  await deployment.until(
    deployment.directory.execute({ kind: 'beginRoleChange', region: 'B', role: 'read' }),
  );
  await deployment.restartChanges();
  expect(writers()).toEqual(['A', 'B', 'C']);
});

test('a second write region leaves the other regions of a single-write account reading', async () => {
  deployment = await RegionDeployment.open();
  expect(await assign('C', 'read-write')).toBeUndefined();
  expect(writers()).toEqual(['A', 'C']);
  await deployment.until(deployment.changes.changeWriteMode(false));
  await deployment.until(deployment.changes.add('D', 'write'));
  expect(writers()).toEqual(['A', 'D']);
  await deployment.until(deployment.write('D', 'x', 1));
  await deployment.run(1_000);
  expect(await deployment.until(deployment.read('B', 'x'))).toBe(1);
});

test('Strong allows no second write region', async () => {
  deployment = await RegionDeployment.open({ consistency: policy('Strong') });
  const { revision } = deployment.directory.state;
  expect(await assign('B', 'write')).toBe('BadRequest');
  expect(await deployment.refusal(deployment.changes.add('D', 'read-write'))).toBe('BadRequest');
  expect(deployment.directory.state.revision).toBe(revision);
});

test('a forced failover of the last write region promotes a read region that runs', async () => {
  deployment = await RegionDeployment.open({ multipleWriteRegions: true });
  for (const region of ['C', 'B']) await assign(region, 'read');
  for (const region of ['A', 'B']) deployment.crash(region);
  await deployment.until(deployment.changes.takeOffline('A'));
  expect(writers()).toEqual(['C']);
  expect(await deployment.refusal(deployment.write('C', 'x', 1))).toBeUndefined();
});
