import { afterEach, describe, expect, test } from 'vitest';
import type { Topology } from '../../../src/account/index.ts';
import { RegionDeployment, type RegionDeploymentOptions } from '../../kit/region-deployment.ts';

const REGIONS = ['West US', 'East US', 'North Europe', 'Brazil South', 'Southeast Asia', 'Japan East'];

let deployment: RegionDeployment;

async function open(options: RegionDeploymentOptions): Promise<RegionDeployment> {
  deployment = await RegionDeployment.open({ regions: REGIONS, multipleWriteRegions: true, ...options });
  return deployment;
}

afterEach(async () => {
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

/** Every region has the value. */
async function expectEverywhere(id: string, value: unknown): Promise<void> {
  for (const name of deployment.names)
    expect(await deployment.until(deployment.read(name, id)), name).toBe(value);
}

const TOPOLOGIES: readonly Topology[] = [
  { kind: 'mesh' },
  { kind: 'star' },
  { kind: 'star', hub: 'Brazil South' },
  { kind: 'chain' },
  { kind: 'tree' },
  { kind: 'auto' },
];

describe.each(TOPOLOGIES)('%j', (topology) => {
  test('every write reaches every region, also when any one link or region is lost', async () => {
    await open({ topology });
    for (const name of REGIONS) await deployment.until(deployment.write(name, name, 'first'));
    await deployment.run(3_000);
    for (const name of REGIONS) await expectEverywhere(name, 'first');
    for (const [place, name] of REGIONS.entries()) {
      deployment.cut(name, REGIONS[(place + 1) % REGIONS.length] ?? '');
    }
    for (const name of REGIONS) await deployment.until(deployment.write(name, name, 'second'));
    await deployment.run(20_000);
    for (const name of REGIONS) await expectEverywhere(name, 'second');
    deployment.heal();
    deployment.crash('East US');
    for (const name of REGIONS.filter((one) => one !== 'East US')) {
      await deployment.until(deployment.write(name, name, 'third'));
    }
    await deployment.run(10_000);
    await deployment.start('East US');
    await deployment.run(10_000);
    for (const name of REGIONS.filter((one) => one !== 'East US')) await expectEverywhere(name, 'third');
  });
});

test('a spare link reconnects a broken chain, however far from the break it is', async () => {
  await open({ topology: { kind: 'chain' } });
  const chain = REGIONS.slice(1).map((name, place) => `${REGIONS[place]} ${name}`);
  const up = new Set([...chain.filter((_, place) => place !== 2), `${REGIONS[0]} ${REGIONS[5]}`]);
  for (const [place, one] of REGIONS.entries()) {
    for (const other of REGIONS.slice(place + 1)) if (!up.has(`${one} ${other}`)) deployment.cut(one, other);
  }
  for (const name of REGIONS) await deployment.until(deployment.write(name, name, 'joined'));
  await deployment.run(30_000);
  for (const name of REGIONS) await expectEverywhere(name, 'joined');
});

test('the links that a repair tries are not reported as links of the topology', async () => {
  await open({ topology: { kind: 'chain' } });
  await deployment.run(3_000);
  const links = () =>
    REGIONS.map(
      (name) =>
        deployment
          .region(name)
          .metrics()
          .peers.filter(({ isRelayed }) => !isRelayed).length,
    );
  const before = links();
  expect(before.toSorted()).toEqual([1, 1, 2, 2, 2, 2]);
  deployment.isolate(REGIONS[0]);
  await deployment.run(20_000);
  expect(links()).toEqual(before);
});

test('the topology can be changed in mid-stream', async () => {
  await open({ topology: { kind: 'mesh' } });
  let writes = 0;
  const burst = async () => {
    for (const name of REGIONS) {
      writes++;
      await deployment.until(deployment.write(name, `w${writes}`, writes));
    }
  };
  for (const topology of TOPOLOGIES) {
    await burst();
    const changing = deployment.directory.execute({ kind: 'changeTopology', topology });
    await burst();
    await deployment.until(changing);
    await burst();
  }
  await deployment.run(10_000);
  for (let write = 1; write <= writes; write++) await expectEverywhere(`w${write}`, write);
});

describe('how soon writes are visible', () => {
  /** What the first region of a chain has measured of each other one. */
  const figures = () => deployment.region('A').metrics().peers;

  async function writeSteadily(pauseMs: number): Promise<void> {
    await open({ regions: ['A', 'B', 'C', 'D', 'E'], topology: { kind: 'chain' }, link: { delayMs: 20 } });
    for (let left = 4_000; left > 0; left -= pauseMs) {
      await deployment.until(deployment.write('A', 'x', left));
      await deployment.run(pauseMs);
    }
  }

  test.each([130, 8])('is measured over relays too, with a write each %i ms', async (pauseMs) => {
    await writeSteadily(pauseMs);
    await deployment.run(5_000);
    for (const [place, { region, visibility }] of figures().entries()) {
      const { sum = 0, counts = [] } = visibility ?? {};
      const meanMs = sum / counts.reduce((all, count) => all + count, 0);
      expect(meanMs, region).toBeGreaterThanOrEqual(20 * (place + 1));
      expect(meanMs, region).toBeLessThan(20 * (place + 1) + 20);
    }
  });

  test('a write does not count as missing while its acknowledgement is being relayed', async () => {
    await writeSteadily(130);
    for (const { region, missing } of figures()) expect(missing.sum, region).toBe(0);
    deployment.isolate('E');
    await deployment.until(deployment.write('A', 'x', 0));
    await deployment.run(10_000);
    expect(figures().at(-1)?.missing.sum).toBeGreaterThan(5_000);
  });
});
