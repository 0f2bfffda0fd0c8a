import { expect, test } from 'vitest';
import { runs } from '../../test/kit/properties.ts';
import { Deployment } from '../../test/kit/replication-deployment.ts';
import { PERFECT_LINK } from '../../test/simulation/environment/simulated-network.ts';

const seeds = Array.from({ length: runs(12) }, (_, seed) => seed);
test.each(seeds)('links that cut, delay, repeat and reorder, regions that crash: seed %i', async (seed) => {
  const names = ['A', 'B', 'C', 'D', 'E'].slice(0, 3 + (seed % 3));
  const deployment = await Deployment.start({
    names,
    seed,
    partitions: 4,
    latencyMs: 1 + (seed % 4) * 30,
    diskMs: seed % 5,
  });
  await storm(deployment, 40);
  deployment.links.clear();
  await deployment.until(() => deployment.isConverged(), 20_000);
  expect(deployment.failures).toEqual([]);
});

test.each(seeds)('a network that loses frames: seed %i', async (seed) => {
  const names = ['A', 'B', 'C', 'D'].slice(0, 3 + (seed % 2));
  const lossy = { delayMs: 20, jitterMs: 30, loss: 0.05, duplicate: 0.2, reorder: 0.2 };
  const deployment = await Deployment.start({ names, seed, partitions: 3, lossy });
  await storm(deployment, 40);
  deployment.simulated.healAll();
  deployment.simulated.setAllLinks(PERFECT_LINK);
  await deployment.until(() => deployment.isConverged(), 20_000);
  expect(deployment.simulated.counts.lost).toBeGreaterThan(0);
  expect(deployment.failures).toEqual([]);
});

/** Random writes among random faults. */
async function storm(deployment: Deployment, rounds: number): Promise<void> {
  const names = [...deployment.regions.keys()];
  const { random } = deployment;
  const down = new Set<string>();
  for (let round = 0; round < rounds; round++) {
    for (let n = random.integer(0, 20); n > 0; n--) {
      deployment.write(random.pick(names), random.integer(1, 3), random.integer(10, 3_000));
    }
    const [from, to] = random.shuffled(names) as [string, string];
    const chance = random.next();
    if (chance < 0.25) {
      deployment.links.add({ kind: 'cut', from, to, direction: random.pick(['one', 'both']) });
      deployment.simulated.cut(from, to);
    } else if (chance < 0.35) deployment.links.add({ kind: 'duplicate', from, to, probability: 0.3 });
    else if (chance < 0.45) deployment.links.add({ kind: 'reorder', from, to, probability: 0.3 });
    else if (chance < 0.55) deployment.links.add({ kind: 'delay', from, to, ms: 300, jitterMs: 200 });
    else if (chance < 0.6) deployment.links.add({ kind: 'isolate', region: from });
    else if (chance < 0.65) deployment.links.add({ kind: 'throttle', from, to, entriesPerSecond: 20 });
    else if (chance < 0.72 && down.size === 0) {
      deployment.crash(from);
      down.add(from);
    } else if (chance < 0.8) {
      for (const name of down) await deployment.restart(name);
      down.clear();
    } else if (chance < 0.9) {
      deployment.links.clear();
      deployment.simulated.healAll();
    }
    await deployment.run(random.logarithmic(1, 3_000));
  }
  for (const name of down) await deployment.restart(name);
}
