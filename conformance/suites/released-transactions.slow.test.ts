/** Directory format 4, account log 2, entries with transaction parts and retry records. */
import { readFileSync, rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { unpack } from '../../test/fixtures/recorded-data.ts';
import { sendRetryable } from '../fixtures/pending-writes.ts';
import { expectWhole, openAt, restored } from '../fixtures/reopened.ts';
import { backupFormats, hasAccountFormat2 } from '../fixtures/stored-formats.ts';
import { observeBank, transfer } from '../fixtures/transactions.ts';
import { IS_CLUSTER } from '../harness/deployment.ts';
import { makeDataFolder } from '../harness/server-process.ts';

const fixture = (kind: string) => new URL(`../../test/fixtures/e3676b7d-${kind}.json.br`, import.meta.url);

async function expectWholeWithBank(data: string, { answers, bank }) {
  const account = await openAt(data);
  const [one, two] = account.regions;
  for (const region of [one, two]) expect(await observeBank(region)).toEqual(bank);
  await transfer(one, 100);
  await expectWhole(account, answers);
  expect((await observeBank(two)).accounts.map(({ total }) => total)).toEqual([-136, 136]);
}

test('a data directory of e3676b7d serves all five APIs, with and without its stores', async () => {
  const data = await makeDataFolder();
  const recorded = unpack(fixture('data'), data);
  expect([readFileSync(`${data}/format`, 'utf8'), hasAccountFormat2(data)]).toEqual(['4\n', true]);
  for (const store of ['store', 'shards/1/store'])
    rmSync(`${data}/regions/Two/${store}`, { recursive: true });
  await expectWholeWithBank(data, recorded);
  // Workers of e3676b7d would refuse the raised account one by one, so that release must refuse the directory.
  if (!IS_CLUSTER) expect(readFileSync(`${data}/format`, 'utf8')).toBe('7\n');
});

test('a backup of e3676b7d restores all five APIs, and its retry records', async () => {
  const { backup, data, recorded } = await restored(fixture('backup'));
  expect(await backupFormats(backup)).toEqual({ catalog: 2, hasParts: true, hasRetryRecords: true });

  const early = await openAt(data, recorded.writtenMs + 60_000);
  for (const region of early.regions)
    for (const [round, first] of recorded.replies.entries())
      expect(await sendRetryable(region, round)).toEqual(first);
  await early.stop();
  await expectWholeWithBank(data, recorded);
});
