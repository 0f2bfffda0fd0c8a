import { afterEach, expect, test } from 'vitest';
import { sleep } from '../../../src/runtime/index.ts';
import { RegionDeployment } from '../../kit/region-deployment.ts';
import { wrapped } from '../../kit/wrapped.ts';

const WRITERS = 4;
/** The writers ask for 100 writes a second, and a slow region takes 40. */
const THINK_MS = 40;
const SLOW_ENTRY_MS = 25;
let deployment: RegionDeployment;
let written = 0;

/** B needs `entryMs` for each entry that it appends to its log, and takes one append at a time. */
async function open(entryMs: number, options = {}) {
  written = 0;
  deployment = await RegionDeployment.open({
    regions: ['A', 'B'],
    ...options,
    interpose: ({ log, directory }, region, machine) => {
      let busyUntilMs = 0;
      const append = async (partition, tail, entries) => {
        const appending = log.append(partition, tail, entries);
        const nowMs = machine.monotonicMs();
        busyUntilMs = Math.max(busyUntilMs, nowMs) + entryMs * entries.length;
        await sleep(machine, busyUntilMs - nowMs);
        return appending;
      };
      return { directory, log: region === 'B' ? wrapped(log, { append }) : log };
    },
  });
}

afterEach(async () => {
  for (const name of deployment.names) if (deployment.isUp(name)) deployment.crash(name);
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

/** Writes in A for `ms`. Returns the longest time that a write took; rejects if one fails. */
async function load(ms: number): Promise<number> {
  const { runtime } = deployment;
  const endMs = runtime.elapsedMs + ms;
  let longestMs = 0;
  const write = async (_, id) => {
    while (runtime.elapsedMs < endMs) {
      const startMs = runtime.elapsedMs;
      await deployment.write('A', `${id}`, ++written);
      longestMs = Math.max(longestMs, runtime.elapsedMs - startMs);
      await sleep(deployment.machine('A'), THINK_MS);
    }
  };
  await deployment.until(Promise.all(Array.from({ length: WRITERS }, write)));
  return longestMs;
}

const pacedWrites = () => deployment.region('A').metrics().pacedWrites;
function lacking(): number {
  const { partitions } = deployment.region('B');
  return (
    written - [...partitions.numbers()].reduce((sum, one) => sum + partitions.get(one).vector.total(), 0)
  );
}

test('writers slow to the pace of a slow region, and no write fails or waits long', async () => {
  await open(SLOW_ENTRY_MS);
  expect(await load(40_000)).toBeLessThan(600);
  // Without pacing, B would lack 2,400 writes by now.
  expect(lacking()).toBeLessThan(500);
  expect(written, 'B is kept busy').toBeGreaterThan((0.8 * 40_000) / SLOW_ENTRY_MS);
  expect(pacedWrites()).toBeGreaterThan(0);
});

test.each([
  ['cut off', () => deployment.isolate('B')],
  ['down', () => deployment.crash('B')],
  ['paused', () => deployment.region('B').pause()],
])('a lagging region that is then %s slows nobody', async (_, fault) => {
  await open(SLOW_ENTRY_MS);
  await load(8_000);
  fault();
  await load(3_000);
  const before = pacedWrites();
  expect(before).toBeGreaterThan(0);
  expect(await load(2_000)).toBeLessThan(50);
  expect(pacedWrites()).toBe(before);
});

test('a distant region that keeps up slows nobody', async () => {
  await open(0, { link: { delayMs: 900 } });
  await deployment.run(5_000);
  await load(8_000);
  expect(lacking()).toBeGreaterThan(64);
  expect(pacedWrites()).toBe(0);
});

test('a region that returns catches up while the writes go on', async () => {
  await open(1);
  deployment.isolate('B');
  await load(8_000);
  deployment.heal();
  expect(await load(5_000)).toBeLessThan(100);
  expect(lacking()).toBeLessThan(20);
});
