import { afterEach, expect, test } from 'vitest';
import { RegionPlanet } from '../../../test/kit/region-planet.ts';
import { type ContainerRecord, rangesOf } from '../../account/index.ts';

let planet: RegionPlanet;

afterEach(async () => {
  const { failures } = planet;
  await planet.close();
  expect(failures).toEqual([]);
});

const container = () => Object.values(planet.directory.state.containers)[0] as ContainerRecord;
const rangeIds = () => rangesOf(container()).map(({ id }) => id);

function begin(kind: 'beginSplit' | 'beginMerge', rangeId: string): Promise<unknown> {
  return planet.until(planet.directory.execute({ kind, containerRid: container().rid, rangeId }));
}

/** With the ranges 1 and 2. */
async function open(options: Parameters<typeof RegionPlanet.open>[0] = { multipleWriteRegions: true }) {
  planet = await RegionPlanet.open(options);
  await begin('beginSplit', '0');
  await planet.run(2_000);
}

test('ranges are merged when every region has what a token from before can name; all serve meanwhile', async () => {
  await open();
  planet.isolate('C');
  const { sessionToken } = await planet.until(planet.write('C', 'x', 'before'));
  await begin('beginMerge', '1');
  await planet.until(planet.write('A', 'y', 'meanwhile'));
  await planet.run(20_000);
  expect(rangeIds()).toEqual(['1', '2']);
  planet.heal();
  while (rangeIds().length > 1) await planet.run(10);
  // As a client sends it that has no token of the new range: this says nothing of any partition.
  const folded = sessionToken.replace(/^\d+/, '3');
  expect(await planet.until(planet.read('B', 'x', { sessionToken: folded }))).toBe('before');
});

test('a merge waits for a region that is down, and goes on without what that has lost', async () => {
  await open();
  planet.isolate('C');
  await planet.until(planet.write('C', 'x', 'lost'));
  await begin('beginMerge', '1');
  await planet.run(3_000);
  planet.crash('C');
  planet.heal();
  await planet.run(20_000);
  expect(rangeIds()).toEqual(['1', '2']);
  await planet.until(planet.replaceDisk('C'));
  await planet.run(3_000);
  expect(rangeIds()).toEqual(['3']);
});

test('a region that is alone merges at once, and more throughput takes the range apart again', async () => {
  await open({ regions: ['A'] });
  await begin('beginMerge', '1');
  await planet.run(100);
  expect(rangeIds()).toEqual(['3']);
  const [rid = ''] = Object.keys(planet.directory.state.offers);
  const throughput = { kind: 'manual', throughput: 30_000 } as const;
  await planet.until(planet.directory.execute({ kind: 'replaceOffer', rid, throughput, timeMs: 0 }));
  await planet.run(5_000);
  expect(rangeIds()).toHaveLength(3);
  expect(container().partitions).toHaveLength(3);
});
