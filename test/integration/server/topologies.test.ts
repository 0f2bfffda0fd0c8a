import { afterEach, describe, expect, test } from 'vitest';
import type { Topology } from '../../../src/account/index.ts';
import { RegionPlanet, type RegionPlanetOptions } from '../../kit/region-planet.ts';

const REGIONS = ['West US', 'East US', 'North Europe', 'Brazil South', 'Southeast Asia', 'Japan East'];

let planet: RegionPlanet;

async function open(options: RegionPlanetOptions): Promise<RegionPlanet> {
  planet = await RegionPlanet.open({ regions: REGIONS, multipleWriteRegions: true, ...options });
  return planet;
}

afterEach(async () => {
  await planet.close();
  expect(planet.failures).toEqual([]);
});

/** Every region has the value. */
async function expectEverywhere(id: string, value: unknown): Promise<void> {
  for (const name of planet.names) expect(await planet.until(planet.read(name, id)), name).toBe(value);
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
  test('everything comes everywhere, also when any one link or region is lost', async () => {
    await open({ topology });
    for (const name of REGIONS) await planet.until(planet.write(name, name, 'first'));
    await planet.run(3_000);
    for (const name of REGIONS) await expectEverywhere(name, 'first');
    for (const [place, name] of REGIONS.entries()) {
      planet.cut(name, REGIONS[(place + 1) % REGIONS.length] ?? '');
    }
    for (const name of REGIONS) await planet.until(planet.write(name, name, 'second'));
    await planet.run(20_000);
    for (const name of REGIONS) await expectEverywhere(name, 'second');
    planet.heal();
    planet.crash('East US');
    for (const name of REGIONS.filter((one) => one !== 'East US')) {
      await planet.until(planet.write(name, name, 'third'));
    }
    await planet.run(10_000);
    await planet.start('East US');
    await planet.run(10_000);
    for (const name of REGIONS.filter((one) => one !== 'East US')) await expectEverywhere(name, 'third');
  });
});

test('a link that leads nowhere else joins what fell apart, however far from the break it is', async () => {
  await open({ topology: { kind: 'chain' } });
  const chain = REGIONS.slice(1).map((name, place) => `${REGIONS[place]} ${name}`);
  const up = new Set([...chain.filter((_, place) => place !== 2), `${REGIONS[0]} ${REGIONS[5]}`]);
  for (const [place, one] of REGIONS.entries()) {
    for (const other of REGIONS.slice(place + 1)) if (!up.has(`${one} ${other}`)) planet.cut(one, other);
  }
  for (const name of REGIONS) await planet.until(planet.write(name, name, 'joined'));
  await planet.run(30_000);
  for (const name of REGIONS) await expectEverywhere(name, 'joined');
});

test('the topology can be changed in mid-stream', async () => {
  await open({ topology: { kind: 'mesh' } });
  let writes = 0;
  const burst = async () => {
    for (const name of REGIONS) {
      writes++;
      await planet.until(planet.write(name, `w${writes}`, writes));
    }
  };
  for (const topology of TOPOLOGIES) {
    await burst();
    const changing = planet.directory.execute({ kind: 'changeTopology', topology });
    await burst();
    await planet.until(changing);
    await burst();
  }
  await planet.run(10_000);
  for (let write = 1; write <= writes; write++) await expectEverywhere(`w${write}`, write);
});

describe('how soon writes are visible', () => {
  /** What the first region of a chain has measured of each other one. */
  const figures = () => planet.region('A').metrics().peers;

  async function writeSteadily(pauseMs: number): Promise<void> {
    await open({ regions: ['A', 'B', 'C', 'D', 'E'], topology: { kind: 'chain' }, link: { delayMs: 20 } });
    for (let left = 4_000; left > 0; left -= pauseMs) {
      await planet.until(planet.write('A', 'x', left));
      await planet.run(pauseMs);
    }
  }

  test.each([130, 8])('is measured over relays too, with a write each %i ms', async (pauseMs) => {
    await writeSteadily(pauseMs);
    await planet.run(5_000);
    for (const [place, { region, visibility }] of figures().entries()) {
      const { sum = 0, counts = [] } = visibility ?? {};
      const meanMs = sum / counts.reduce((all, count) => all + count, 0);
      expect(meanMs, region).toBeGreaterThanOrEqual(20 * (place + 1));
      expect(meanMs, region).toBeLessThan(20 * (place + 1) + 20);
    }
  });

  test('a write is not taken to be missing while the word of it is being relayed', async () => {
    await writeSteadily(130);
    for (const { region, missing } of figures()) expect(missing.sum, region).toBe(0);
    planet.isolate('E');
    await planet.until(planet.write('A', 'x', 0));
    await planet.run(10_000);
    expect(figures().at(-1)?.missing.sum).toBeGreaterThan(5_000);
  });
});
