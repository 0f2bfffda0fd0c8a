import { afterEach, describe, expect, test } from 'vitest';
import type { JsonObject } from '../../../src/base/index.ts';
import { seeds } from '../../kit/properties.ts';
import { PATH, RegionDeployment, type RegionDeploymentOptions } from '../../kit/region-deployment.ts';

/**
 * What a user expects of `incr` around other conflicts, checked by counting and not by the rules of the
 * merge.
 */

const DELAY_MS = 50;
const TARGET = { path: PATH, partitionKey: ['p'], id: 'c' };
const MODES = { LastWriterWins: {}, Custom: { conflictResolutionPolicy: { mode: 'Custom' } } };

let deployment: RegionDeployment;

async function open(options: RegionDeploymentOptions): Promise<void> {
  deployment = await RegionDeployment.open({
    multipleWriteRegions: true,
    link: { delayMs: DELAY_MS },
    ...options,
  });
}

afterEach(async () => {
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

function patch(region: string, ...operations: JsonObject[]): Promise<unknown> {
  return deployment.items(region).patch(TARGET, Buffer.from(JSON.stringify({ operations })));
}

const incr = (path: string, value = 1) => ({ op: 'incr', path, value });

function inEach(regions: readonly string[], work: (region: string) => Promise<unknown>): Promise<unknown> {
  return deployment.until(Promise.all(regions.map(work)));
}

/** What all regions show once they have met. */
async function outcome(): Promise<JsonObject> {
  await deployment.run(1_000);
  const shown = new Set<string>();
  for (const name of deployment.names.filter((one) => deployment.isUp(one))) {
    shown.add(String((await deployment.until(Promise.resolve(deployment.items(name).read(TARGET)))).body));
  }
  expect(shown.size).toBe(1);
  return JSON.parse(String([...shown][0])) as JsonObject;
}

describe.each(Object.entries(MODES))('in mode %s', (_, container) => {
  test('increments that have seen a conflict all count, also while its loser is kept', async () => {
    await open({ container });
    // While C is down, no write becomes stable.
    deployment.crash('C');
    await inEach(['A', 'B'], (name) => deployment.write(name, 'c', 0));
    await deployment.run(2 * DELAY_MS);
    for (let round = 0; round < 20; round++) {
      await inEach(['A', 'B'], (name) => patch(name, incr('/value')));
      await deployment.run(2 * DELAY_MS);
    }
    expect(await outcome()).toMatchObject({ value: 40 });
  });

  test.each(seeds(4))(
    'regions that never pause count exactly soon after a conflict: seed %i',
    async (seed) => {
      await open({ seed, container, regions: ['A', 'B', 'C', 'D'] });
      const { random, runtime } = deployment;
      await deployment.until(deployment.write('A', 'c', 0));
      await deployment.run(2 * DELAY_MS);
      let [path, counted, isOver] = ['/value', 0, false];
      const counting = deployment.names.map(async (name) => {
        while (!isOver) {
          if (path === '/late') counted += 1;
          await patch(name, incr(path));
          await runtime.sleep(random.integer(1, DELAY_MS / 2), 'counting');
        }
      });
      await deployment.run(300);
      await inEach(deployment.names.slice(0, random.integer(1, 4)), (name) => deployment.write(name, 'c', 0));
      // The whole writes go out, then the last patches that had not seen them, then one of each lineage.
      await deployment.run(5 * DELAY_MS);
      path = '/late';
      await deployment.run(500);
      isOver = true;
      await deployment.until(Promise.all(counting));
      expect(await outcome()).toMatchObject({ late: counted });
    },
  );
});

test('increments that kept an item alive all count, although a cut-off region expired it', async () => {
  await open({ container: { defaultTtl: 3 } });
  await deployment.until(deployment.write('A', 'c', 0));
  await deployment.run(2_000);
  for (const name of deployment.names) deployment.isolate(name);
  for (let round = 0; round < 10; round++) {
    await inEach(['B', 'C'], (name) => patch(name, incr('/value')));
    await deployment.run(500);
  }
  expect(await deployment.until(deployment.read('A', 'c'))).toBeUndefined();
  await inEach(['B', 'C'], (name) => patch(name, { op: 'set', path: '/ttl', value: -1 }));
  deployment.heal();
  await deployment.run(10_000);
  expect(await outcome()).toMatchObject({ value: 20 });
});

test('a raised ttl merges with a later patch, even if another region expired the item', async () => {
  await open({ container: { defaultTtl: 3 } });
  await deployment.until(deployment.write('A', 'c', 0));
  await deployment.run(2_000);
  for (const name of deployment.names) deployment.isolate(name);
  await deployment.until(patch('B', { op: 'set', path: '/ttl', value: 3_600 }, incr('/value', 5)));
  await deployment.until(patch('C', incr('/value', 3)));
  await deployment.run(5_000);
  deployment.heal();
  await deployment.run(10_000);
  expect(await outcome()).toMatchObject({ value: 8, ttl: 3_600 });
});
