/** Directory formats 5 and 6 and backup formats 3 to 5, with updates that are left to merge. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { unpack } from '../../test/fixtures/recorded-data.ts';
import { addToCart, BACKUP_KEY, observeCarts } from '../fixtures/carts.ts';
import { observeHomes, sell } from '../fixtures/homes.ts';
import { sendRetryable } from '../fixtures/pending-writes.ts';
import { expectWhole, openAt, restored } from '../fixtures/reopened.ts';
import { backupFormats } from '../fixtures/stored-formats.ts';
import { observeBank } from '../fixtures/transactions.ts';
import { IS_CLUSTER } from '../harness/deployment.ts';
import { makeDataFolder } from '../harness/server-process.ts';

/** Homes and users are as the released build showed them, and the homes sell the last seat once. */
async function expectHomes({ ready, regions }, homes) {
  for (const region of regions) expect(await observeHomes(ready, region)).toEqual(homes);
  expect(homes).toMatchObject({ seats: 1, tickets: [{ left: 1 }], refusal: 13, book: { sold: 3 } });
  const sales = await Promise.all(regions.map(sell));
  expect([0, 1].map((kind) => sales.filter((sold) => sold[kind]).length)).toEqual([1, 1]);
}

/**
 * The regions converge to what the released build converged to, and the secondary index follows a new
 * update.
 */
async function expectConverged(account, { answers, bank, carts, homes }) {
  await account.quiesce();
  for (const region of account.regions) {
    await expect.poll(() => observeCarts(region)).toEqual(carts);
    expect(await observeBank(region)).toEqual(bank);
  }
  await expectWhole(account, answers);
  if (homes) await expectHomes(account, homes);
  const [one, two] = account.regions;
  await addToCart(two, 'logged', 1_000);
  await expect.poll(async () => (await observeCarts(one)).indexed[2]).toBe(1_033);
}

describe.each([
  { commit: 'b77b74bc', directory: 5, catalog: 3, encrypted: 4 },
  { commit: '446eea08', directory: 6, catalog: 5, encrypted: 4 },
])('of $commit', ({ commit, directory, catalog, encrypted }) => {
  const fixture = (kind: string) => new URL(`../../test/fixtures/${commit}-${kind}.json.br`, import.meta.url);

  test('a data directory merges its pending updates, without its stores or without its checkpoints', async () => {
    const data = await makeDataFolder();
    const recorded = unpack(fixture('data'), data);
    expect(readFileSync(`${data}/format`, 'utf8')).toBe(`${directory}\n`);
    // The logs are trimmed, so the stores of One are its only copy. A cluster imports no stores.
    const checkpoints = IS_CLUSTER ? [] : ['One/checkpoints', 'One/shards/1/checkpoints'];
    for (const lost of ['Two/store', 'Two/shards/1/store', ...checkpoints])
      rmSync(`${data}/regions/${lost}`, { recursive: true });
    await expectConverged(await openAt(data), recorded);
  });

  test('a backup restores all five APIs, and its retry records', async () => {
    // The fixture was taken while a region was cut off.
    const { backup, data, recorded } = await restored(fixture('backup'), '--allow-partial');
    expect(await backupFormats(backup)).toMatchObject({ catalog });
    const early = await openAt(data, recorded.writtenMs + 60_000);
    for (const [round, first] of recorded.replies.entries())
      expect(await sendRetryable(early.regions[0], round)).toEqual(first);
    await early.stop();
    await expectConverged(await openAt(data), recorded);
  });

  test('an encrypted backup restores all five APIs', async () => {
    const keys = `${await makeDataFolder()}/keys`;
    writeFileSync(keys, BACKUP_KEY, { mode: 0o600 });
    const { backup, data, recorded } = await restored(
      fixture('encrypted-backup'),
      '--allow-partial',
      '--encryption-key-file',
      keys,
    );
    expect(readFileSync(`${backup}/catalog`, 'latin1')).toContain(`"format":${encrypted}`);
    await expectConverged(await openAt(data), recorded);
  });
});
