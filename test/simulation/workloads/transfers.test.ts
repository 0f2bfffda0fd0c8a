import { describe, expect, test } from 'vitest';
import type { BatchOperation } from '../../../src/engine/index.ts';
import { PATH, RegionPlanet } from '../../kit/region-planet.ts';
import { expectRefusal, haunt } from '../../kit/troubles.ts';
import type { SeededRandom } from '../environment/seeded-random.ts';

/*
 * I14 as a bank sees it: batches move amounts between items while links, machines and clocks fail, and
 * whoever adds the items up, anywhere and at any time, gets the same sum.
 */

const LIFE_MS = 30_000;
const IDS = ['x', 'y', 'z'];
const OPENING_BALANCE = 100;
const SCOPE = { path: PATH, partitionKey: ['p'] };
const BALANCES = { query: 'SELECT VALUE c["value"] FROM c', parameters: [] };

/** The operation that changes an item by an amount. */
type Booking = (planet: RegionPlanet, region: string, id: string, amount: number) => Promise<BatchOperation>;

const bytesOf = (value: object) => Buffer.from(JSON.stringify(value));

const byReplacing: Booking = async (planet, region, id, amount) => {
  const { body, etag } = await planet.items(region).read({ ...SCOPE, id });
  const value = (JSON.parse(String(body)) as { value: number }).value + amount;
  return { kind: 'replace', id, ifMatch: String(etag), body: bytesOf({ id, pk: 'p', value }) };
};

const byIncrement: Booking = async (_planet, _region, id, value) => ({
  kind: 'patch',
  id,
  body: bytesOf({ operations: [{ op: 'incr', path: '/value', value }] }),
});

async function balancesIn(planet: RegionPlanet, region: string): Promise<number[]> {
  const { rows } = await planet.items(region).query({ ...SCOPE, spec: BALANCES });
  return rows.map((row) => Number(String(row)));
}

/** Begins `act` in a region again and again, whether or not earlier ones have ended. */
async function keepDoing(
  planet: RegionPlanet,
  { region, name, endMs }: { readonly region: string; readonly name: string; readonly endMs: number },
  act: (chance: SeededRandom) => Promise<unknown>,
): Promise<void> {
  const chance = planet.random.split(`${name} ${region}`);
  while (planet.runtime.elapsedMs < endMs) {
    await planet.runtime.sleep(chance.between(0, 200), 'think');
    planet.machine(region).schedule(0, 'request', () => void act(chance).catch(expectRefusal));
  }
}

/** All balances that were seen. In the end all regions show the same. */
async function live(seed: number, multipleWriteRegions: boolean, book: Booking): Promise<number[][]> {
  const link = { delayMs: 5 + (seed % 7) * 20, jitterMs: (seed % 3) * 30 };
  const planet = await RegionPlanet.open({ seed, multipleWriteRegions, link });
  for (const id of IDS) await planet.until(planet.write('A', id, OPENING_BALANCE));
  await planet.run(2_000);
  const endMs = planet.runtime.elapsedMs + LIFE_MS;
  const seen: number[][] = [];
  const tellers = (multipleWriteRegions ? planet.names : ['A', 'A', 'A']).map((region, place) =>
    keepDoing(planet, { region, name: `teller ${place}`, endMs }, async (chance) => {
      const [from = '', to = ''] = chance.shuffled(IDS);
      const amount = chance.integer(1, 1_000);
      const operations = [await book(planet, region, from, -amount), await book(planet, region, to, amount)];
      await planet.items(region).batch({ ...SCOPE, operations });
    }),
  );
  const auditors = planet.names.map((region) =>
    keepDoing(planet, { region, name: 'auditor', endMs }, async () =>
      seen.push(await balancesIn(planet, region)),
    ),
  );
  await planet.until(Promise.all([...tellers, ...auditors, haunt(planet, endMs)]));
  planet.heal();
  await planet.run(30_000);
  const last = await planet.until(Promise.all(planet.names.map((region) => balancesIn(planet, region))));
  expect(last).toEqual(last.map(() => last[0]));
  await planet.close();
  expect(planet.failures).toEqual([]);
  return [...seen, ...last];
}

const isWrong = (balances: readonly number[]) =>
  balances.reduce((sum, balance) => sum + balance, 0) !== IDS.length * OPENING_BALANCE;

describe.each([
  ['one write region, replaces under If-Match', false, byReplacing],
  ['several write regions, increments', true, byIncrement],
])('%s', (_, multipleWriteRegions, book) => {
  test.each([1, 2, 3, 4])('seed %i keeps the sum', async (seed) => {
    const seen = await live(seed, multipleWriteRegions, book);
    expect(new Set(seen.map(String)).size).toBeGreaterThan(50);
    expect(seen.filter(isWrong)).toEqual([]);
  });
});

test('replaces in several write regions do not: each item has a winner of its own', async () => {
  expect((await live(1, true, byReplacing)).some(isWrong)).toBe(true);
});
