import { afterEach, expect, test } from 'vitest';
import { PATH, RegionDeployment } from '../../kit/region-deployment.ts';

let deployment: RegionDeployment;

async function open(policy = {}) {
  const conflictResolutionPolicy = { mode: 'LastWriterWins', loserRetentionSeconds: 30, ...policy };
  deployment = await RegionDeployment.open({
    multipleWriteRegions: true,
    container: { conflictResolutionPolicy },
  });
  await deployment.until(deployment.write('A', 'i', 0));
  await deployment.run(1000);
  deployment.isolate('A');
  await deployment.until(deployment.write('A', 'i', 9));
  await deployment.run(100);
}

async function healedFeed() {
  deployment.heal();
  await deployment.run(8000);
  const list = (name) => deployment.region(name).engine.conflicts.list(PATH, true);
  const [first, ...others] = await deployment.until(Promise.all(deployment.names.map(list)));
  expect(others).toEqual([first, first]);
  return first.map(({ details }) => details);
}

afterEach(async () => {
  expect(deployment.failures).toEqual([]);
  await deployment.close();
});

test('a loser outlasts a long cut, and is discarded everywhere after its retention', async () => {
  await open();
  await deployment.until(deployment.write('B', 'i', 1));
  await deployment.run(60_000);
  const [details] = await healedFeed();
  expect(details).toMatchObject({ region: 'A', rule: 'timestamp', winner: { region: 'B' } });
  expect(details.winner.timeMs - details.timeMs).toBeGreaterThanOrEqual(100);
  await deployment.run(12_000);
  expect(await healedFeed()).toHaveLength(1);
  await deployment.run(30_000);
  expect(await healedFeed()).toEqual([]);
  for (const name of deployment.names) expect(await deployment.until(deployment.read(name, 'i'))).toBe(1);
});

test('the resolution path is named as the rule, and a later write keeps the loser', async () => {
  await open({ conflictResolutionPath: '/value' });
  await deployment.until(deployment.write('B', 'i', 1));
  expect(await healedFeed()).toMatchObject([{ region: 'B', rule: 'path', winner: { region: 'A' } }]);
  await deployment.until(deployment.write('C', 'i', 2));
  expect(await healedFeed()).toMatchObject([{ region: 'B', rule: 'superseded', winner: { region: 'C' } }]);
});

test('an update that loses to a delete is kept', async () => {
  await open();
  await deployment.until(deployment.items('B').delete({ path: PATH, id: 'i', partitionKey: ['p'] }));
  expect(await healedFeed()).toMatchObject([{ region: 'A', rule: 'delete', winner: null }]);
});

test('an invalid retention is refused', async () => {
  await open();
  const policies = [0, 1.5, '60', 2_592_001].map((loserRetentionSeconds) => ({ loserRetentionSeconds }));
  for (const conflictResolutionPolicy of [...policies, { mode: 'Custom', loserRetentionSeconds: 60 }]) {
    const body = { id: 'other', partitionKey: { paths: ['/pk'] }, conflictResolutionPolicy };
    const create = async () => deployment.region('A').engine.resources.createContainer(PATH.database, body);
    await expect(deployment.until(create())).rejects.toThrow('loserRetentionSeconds');
  }
});
