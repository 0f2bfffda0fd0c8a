// `insert` in a transaction whose shards are on two nodes.
import { expect, test } from 'vitest';
import { COMMIT, intercept, playTransfers } from './cross-shard-story.ts';
import { transactionOf } from './mongo-story.ts';
import { ONE_REGION } from './spanning-story.ts';

const documentsOf = (keys) =>
  Array.from({ length: 200 }, (_, n) => ({ _id: `d${(n * 7) % 200}`, k: keys[n % 2], u: n }));

test('the documents share their reads, and keep their order in each shard', () =>
  playTransfers(ONE_REGION, async ({ run, find, keys }) => {
    let reads = 0;
    intercept((call, send) => {
      if (call.name === 'readMany') reads++;
      return send();
    });
    const [statement, documents] = [transactionOf(run), documentsOf(keys)];
    expect((await statement({ insert: 's', documents })).n).toBe(200);
    expect(reads).toBeLessThanOrEqual(8);
    await statement(COMMIT);
    for (const k of keys)
      expect(await find('s', { filter: { k, u: { $exists: true } } })).toEqual(
        documents.filter((one) => one.k === k),
      );
  }));

test('the first bad document gets its error, and nothing is written', () =>
  playTransfers(ONE_REGION, async ({ cluster, run, keys }) => {
    await run({ createIndexes: 's', indexes: [{ key: { k: 1, u: 1 }, name: 'u', unique: true }] });
    await cluster.sleep(1_000);
    const good = documentsOf(keys);
    const duplicates = keys.flatMap((k, at) => [
      { _id: k, k, u: -1 },
      { ...good[at], u: -1 },
      { ...good[66 + at], u: -1 },
      { ...good[66 + at], _id: 'other' },
    ]);
    for (const [bad, code] of [...duplicates.map((one) => [one, 11000]), [{ _id: 'no key' }, 61]]) {
      const statement = transactionOf(run);
      const documents = good.with(70, bad).with(75, { ...good[3], _id: 'later' });
      await expect(statement({ insert: 's', documents })).rejects.toMatchObject({ index: 70, code });
      await expect(statement(COMMIT)).rejects.toMatchObject({ code: 251 });
      await cluster.sleep(100);
    }
    expect((await run({ count: 's' })).n).toBe(2);
  }));
