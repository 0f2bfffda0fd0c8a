import { setTimeout as sleep } from 'node:timers/promises';
import type { CosmosClient } from '@azure/cosmos';
import { expect } from 'vitest';

const RATE = 400;
/** One write costs about half a second of the rate, so a slow machine overloads the database too. */
const PAD = ' '.repeat(500_000);
const WRITE_CHARGE = 185.5;
const REFUSALS = 80;

/**
 * Overloads two containers that share 400 RU/s from two shards, and checks what they got together.
 * `client` must not retry a 429. Returns the RU/s.
 */
export async function checkSharedTotal(
  client: CosmosClient,
  shardRows: () => Promise<object[]>,
): Promise<number> {
  const { database } = await client.databases.create({ id: 'limited', throughput: RATE });
  const containers = [];
  for (const id of ['a', 'b'])
    containers.push((await database.containers.create({ id, partitionKey: '/id' })).container);
  const holders = async () =>
    (await shardRows()).filter((row) => row.containers.some((name) => name.startsWith('limited/')));
  await expect.poll(holders, { timeout: 120_000 }).toHaveLength(2);
  const startMs = performance.now();
  const charges = await Promise.all(
    containers.map(async ({ items }) => {
      let charge = 0;
      for (let n = 0, refused = 0; refused < REFUSALS; n++) {
        const outcome = await items.create({ id: `${n}`, pad: PAD }).catch((error) => error);
        expect([201, 429]).toContain(outcome.statusCode ?? outcome.code);
        if (outcome.statusCode === 201) charge += outcome.requestCharge;
        else refused++;
        await sleep(100);
      }
      return charge;
    }),
  );
  const seconds = (performance.now() - startMs) / 1_000;
  // The first and the last window count whole, and each shard's last write may overdraw.
  expect(charges[0] + charges[1]).toBeLessThan(RATE * (seconds + 2) + 2 * WRITE_CHARGE);
  expect(Math.min(...charges)).toBeGreaterThan(2 * WRITE_CHARGE);
  return (charges[0] + charges[1]) / seconds;
}
