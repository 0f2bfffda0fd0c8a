import { expect, onTestFinished, test } from 'vitest';
import { RegionDeployment } from '../../test/kit/region-deployment.ts';

async function open(options = {}) {
  const regions = await RegionDeployment.open(options);
  onTestFinished(async () => {
    await regions.close();
    expect(regions.failures).toEqual([]);
  });
  return regions;
}

const removal = ({ changes }) => changes.remove('A', { isForced: false });

test.each([
  ['a removal', true, removal],
  ['a change of role', true, ({ changes }) => changes.changeRole('A', 'read')],
  ['a change to one write region', true, ({ changes }) => changes.changeWriteMode(false), 'B'],
  ['a change to several write regions', false, ({ changes }) => changes.changeWriteMode(true)],
  ['a failover', false, ({ changes }) => changes.failOver('B')],
])(
  '%s that is refused behind a cut has paused no write',
  async (_, multipleWriteRegions, change, writer = 'A') => {
    const regions = await open({ multipleWriteRegions });
    regions.isolate(writer);
    await regions.until(regions.write(writer, 'x', 1));
    const { revision } = regions.directory.state;
    expect(await regions.refusal(change(regions))).toBe('ServiceUnavailable');
    expect(regions.directory.state.revision).toBe(revision);
  },
);

test('a failover to a region that is down is refused at once', async () => {
  const regions = await open();
  regions.crash('B');
  const [startMs, { revision }] = [regions.runtime.elapsedMs, regions.directory.state];
  await expect(regions.until(regions.changes.failOver('B'))).rejects.toThrow("'B' does not answer");
  expect([regions.runtime.elapsedMs, regions.directory.state.revision]).toEqual([startMs, revision]);
});

test('a removal that fails after its rehearsal gives the region back its priority and its writes', async () => {
  const regions = await open({ multipleWriteRegions: true });
  await regions.run(1_000);
  const before = regions.directory.state.regions;
  regions.isolate('A');
  const [write, removing] = [regions.write('A', 'x', 1), removal(regions)];
  await regions.until(write);
  await expect(regions.until(removing)).rejects.toThrow('no other region replicated');
  expect(regions.directory.state.regions).toEqual(before);
  await regions.until(regions.write('A', 'y', 2));
  regions.heal();
  await regions.run(10_000);
  expect(await regions.until(regions.read('C', 'y'))).toBe(2);
});
