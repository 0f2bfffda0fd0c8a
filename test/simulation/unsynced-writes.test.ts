import { afterEach, expect, test, vi } from 'vitest';
import { createMemoryLog, type MemoryMedium } from '../../src/log/index.ts';
import { makeProductPlanet } from './product-planet.ts';
import { SimulatedDisk } from './simulated-disk.ts';
import { simulate } from './simulation.ts';
import { SCALES } from './swarm.ts';

/* A crash is counted whenever it strikes; it tears or loses a write only when one is on its way to the disk. */

const SEEDS_MAX = 200;
const FATES = ['file kept', 'file lost', 'file torn', 'memory kept', 'memory lost', 'memory torn'];

afterEach(() => vi.restoreAllMocks());

/** What became of the writes to a file that were not synced; undefined when there were none. */
function fateOf(synced: Buffer, written: Buffer, left: Buffer): string | undefined {
  if (synced.equals(written)) return undefined;
  if (left.equals(written)) return 'kept';
  return left.equals(synced) ? 'lost' : 'torn';
}

function filesOf(disk: SimulatedDisk): Map<string, Buffer> {
  return new Map(disk.paths().map((path) => [path, disk.contents(path)]));
}

test('crashes of seeded worlds keep, lose and tear writes that are not synced, in both logs', async () => {
  const met = new Set<string>();
  const media: MemoryMedium = Object.getPrototypeOf(createMemoryLog().medium);
  const { abandon } = media;
  vi.spyOn(media, 'abandon').mockImplementation(function (this: MemoryMedium, group, fate) {
    met.add(`memory ${fate}`);
    abandon.call(this, group, fate);
  });
  const { powerLoss } = SimulatedDisk.prototype;
  vi.spyOn(SimulatedDisk.prototype, 'powerLoss').mockImplementation(function (this: SimulatedDisk) {
    const [synced, written] = [filesOf(this.copy()), filesOf(this)];
    powerLoss.call(this);
    for (const [path, left] of filesOf(this)) {
      const [safe, before] = [synced.get(path), written.get(path)];
      const fate = safe && before && fateOf(safe, before, left);
      if (fate !== undefined) met.add(`file ${fate}`);
    }
  });
  for (let seed = 0; seed < SEEDS_MAX && met.size < FATES.length; seed++) {
    const { violations } = await simulate({ seed, scale: SCALES.brief, makePlanet: makeProductPlanet });
    expect(violations).toEqual([]);
  }
  expect([...met].sort()).toEqual(FATES);
});
