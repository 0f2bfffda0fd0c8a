import { expect, onTestFinished, test } from 'vitest';
import { PATH, RegionDeployment } from '../../kit/region-deployment.ts';
import { wrapped } from '../../kit/wrapped.ts';

const X = { path: PATH, partitionKey: ['p'], id: 'x' };

async function open(options) {
  const deployment = await RegionDeployment.open({ multipleWriteRegions: true, ...options });
  onTestFinished(() => deployment.close());
  return deployment;
}

test.each(['Session', 'ConsistentPrefix', 'Eventual'])(
  'regions that are cut off go on writing, and then show the same bytes (%s)',
  async (level) => {
    const deployment = await open({
      consistency: { level, stalenessOperations: 100_000, stalenessSeconds: 300 },
    });
    const { names } = deployment;
    for (const name of names) deployment.isolate(name);
    for (const name of names) {
      await deployment.run(5_000);
      await deployment.until(deployment.write(name, 'x', name));
      expect(await deployment.until(deployment.read(name, 'x'))).toBe(name);
    }
    deployment.heal();
    await deployment.run(10_000);
    const answers = await deployment.until(Promise.all(names.map((name) => deployment.items(name).read(X))));
    const texts = new Set(answers.map(({ body }) => String(body)));
    expect([...texts].map((text) => JSON.parse(text).value)).toEqual(['C']);
  },
);

test('a region that has not yet been notified of a new member does not record that it has any writes', async () => {
  let isNotified = true;
  const interpose = ({ log, directory }) => {
    const onChange = (listener) => directory.onChange((...change) => isNotified && listener(...change));
    return { log, directory: wrapped(directory, { onChange }) };
  };
  // With a time to live, every round of garbage collection visits the partition.
  const deployment = await open({ regions: ['A', 'B'], interpose, container: { defaultTtl: 1_000 } });
  const { directory } = deployment;
  await deployment.until(deployment.write('A', 'x', 1));
  await deployment.run(5_000);
  isNotified = false;
  await deployment.until(directory.execute({ kind: 'renewOrigin', region: 'B' }));
  await deployment.until(deployment.region('A').collect());
  const [{ partitions }] = Object.values(directory.state.containers);
  const partition = deployment.region('A').partitions.get(partitions[0].number);
  expect(partition.stored.horizon.heardOf(directory.state.regions[1].origin)).toBeUndefined();
  expect(String(partition.stored.horizon.heardOf(deployment.region('B').origin))).toBe(
    String(partition.vector),
  );
});
