import { afterEach, expect, test } from 'vitest';
import { RegionDeployment } from '../../kit/region-deployment.ts';

let deployment: RegionDeployment;
const policy = (level) => ({ level, stalenessOperations: 100, stalenessSeconds: 5 });
const switchTo = (isMultiple) => deployment.refusal(deployment.changes.changeWriteMode(isMultiple));

afterEach(async () => {
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

async function valuesOf(id) {
  return new Set(
    await deployment.until(Promise.all(deployment.names.map((name) => deployment.read(name, id)))),
  );
}

test.each(['Session', 'BoundedStaleness'])(
  '%s: switching amid writes and cuts loses nothing',
  async (level) => {
    deployment = await RegionDeployment.open({ consistency: policy(level), multipleWriteRegions: true });
    const acknowledged = [];
    const write = async (name, id) => {
      await deployment.write(name, id, id);
      acknowledged.push(id);
      await deployment.write(name, 'contested', id);
    };
    for (let round = 0; round < 9; round++) {
      const isCut = round % 3 === 2;
      if (isCut) deployment.isolate('C');
      const writes = Promise.allSettled(deployment.names.map((name) => write(name, `${name}${round}`)));
      await deployment.run(round * 3);
      const isMultiple = deployment.directory.state.multipleWriteRegions;
      expect(await switchTo(!isMultiple)).toBe(isCut ? 'ServiceUnavailable' : undefined);
      await deployment.until(writes);
      deployment.heal();
      await deployment.run(10_000);
    }
    expect(acknowledged.length).toBeGreaterThan(12);
    for (const id of acknowledged) expect(await valuesOf(id)).toEqual(new Set([id]));
    expect((await valuesOf('contested')).size).toBe(1);
  },
);

test('a restart during the switch resumes writes in the old mode', async () => {
  deployment = await RegionDeployment.open({ multipleWriteRegions: true });
  await deployment.until(deployment.directory.execute({ kind: 'beginWriteModeChange', isMultiple: false }));
  await deployment.until(deployment.restartChanges());
  await deployment.run(1000);
  expect(await deployment.refusal(deployment.write('B', 'x', 1))).toBeUndefined();
});

test('regions that a failover at Strong has fenced write only after their fences are closed', async () => {
  deployment = await RegionDeployment.open({ consistency: policy('Strong') });
  const { changes, directory } = deployment;
  const settle = (work) => deployment.until(work).then(() => deployment.run(5000));
  await settle(deployment.write('A', 'x', 1));
  await settle(changes.takeOffline('A'));
  await settle(changes.bringOnline('A'));
  await settle(
    directory.execute({ kind: 'changeConsistency', consistency: policy('Session'), isUnsafe: true }),
  );
  expect(await switchTo(true)).toBe('Conflict');
  for (const name of ['C', 'A']) await settle(changes.failOver(name));
  expect(await switchTo(true)).toBeUndefined();
  await deployment.run(1000);
  for (const name of deployment.names) {
    await settle(deployment.write(name, 'x', name));
    expect(await valuesOf('x')).toEqual(new Set([name]));
  }
});
