import { describe, expect, test } from 'vitest';
import type { BatchOperation } from '../../../src/engine/index.ts';
import { seeds } from '../../kit/properties.ts';
import { PATH, RegionDeployment } from '../../kit/region-deployment.ts';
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
type Booking = (
  deployment: RegionDeployment,
  region: string,
  id: string,
  amount: number,
) => Promise<BatchOperation>;

const bytesOf = (value: object) => Buffer.from(JSON.stringify(value));

const byReplacing: Booking = async (deployment, region, id, amount) => {
  const { body, etag } = await deployment.items(region).read({ ...SCOPE, id });
  const value = (JSON.parse(String(body)) as { value: number }).value + amount;
  return { kind: 'replace', id, ifMatch: String(etag), body: bytesOf({ id, pk: 'p', value }) };
};

const byIncrement: Booking = async (_deployment, _region, id, value) => ({
  kind: 'patch',
  id,
  body: bytesOf({ operations: [{ op: 'incr', path: '/value', value }] }),
});

async function balancesIn(deployment: RegionDeployment, region: string): Promise<number[]> {
  const { rows } = await deployment.items(region).query({ ...SCOPE, spec: BALANCES });
  return rows.map((row) => Number(String(row)));
}

/** Begins `act` in a region again and again, whether or not earlier ones have ended. */
async function keepDoing(
  deployment: RegionDeployment,
  { region, name, endMs }: { readonly region: string; readonly name: string; readonly endMs: number },
  act: (chance: SeededRandom) => Promise<unknown>,
): Promise<void> {
  const chance = deployment.random.split(`${name} ${region}`);
  while (deployment.runtime.elapsedMs < endMs) {
    await deployment.runtime.sleep(chance.between(0, 200), 'think');
    deployment.machine(region).schedule(0, 'request', () => void act(chance).catch(expectRefusal));
  }
}

/** All balances that were seen. In the end all regions show the same. */
async function live(seed: number, multipleWriteRegions: boolean, book: Booking): Promise<number[][]> {
  const link = { delayMs: 5 + (seed % 7) * 20, jitterMs: (seed % 3) * 30 };
  const deployment = await RegionDeployment.open({ seed, multipleWriteRegions, link });
  for (const id of IDS) await deployment.until(deployment.write('A', id, OPENING_BALANCE));
  await deployment.run(2_000);
  const endMs = deployment.runtime.elapsedMs + LIFE_MS;
  const seen: number[][] = [];
  const tellers = (multipleWriteRegions ? deployment.names : ['A', 'A', 'A']).map((region, place) =>
    keepDoing(deployment, { region, name: `teller ${place}`, endMs }, async (chance) => {
      const [from = '', to = ''] = chance.shuffled(IDS);
      const amount = chance.integer(1, 1_000);
      const operations = [
        await book(deployment, region, from, -amount),
        await book(deployment, region, to, amount),
      ];
      await deployment.items(region).batch({ ...SCOPE, operations });
    }),
  );
  const auditors = deployment.names.map((region) =>
    keepDoing(deployment, { region, name: 'auditor', endMs }, async () =>
      seen.push(await balancesIn(deployment, region)),
    ),
  );
  await deployment.until(Promise.all([...tellers, ...auditors, haunt(deployment, endMs)]));
  deployment.heal();
  await deployment.run(30_000);
  const last = await deployment.until(
    Promise.all(deployment.names.map((region) => balancesIn(deployment, region))),
  );
  expect(last).toEqual(last.map(() => last[0]));
  await deployment.close();
  expect(deployment.failures).toEqual([]);
  return [...seen, ...last];
}

const isWrong = (balances: readonly number[]) =>
  balances.reduce((sum, balance) => sum + balance, 0) !== IDS.length * OPENING_BALANCE;

describe.each([
  ['one write region, replaces under If-Match', false, byReplacing],
  ['several write regions, increments', true, byIncrement],
])('%s', (_, multipleWriteRegions, book) => {
  test.each(seeds(4))('seed %i keeps the sum', async (seed) => {
    const seen = await live(seed, multipleWriteRegions, book);
    expect(new Set(seen.map(String)).size).toBeGreaterThan(50);
    expect(seen.filter(isWrong)).toEqual([]);
  });
});

test('replaces in several write regions do not: each item has a winner of its own', async () => {
  expect((await live(1, true, byReplacing)).some(isWrong)).toBe(true);
});
