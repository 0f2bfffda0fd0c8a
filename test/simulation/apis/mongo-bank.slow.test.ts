import { expect, test } from 'vitest';
import { runApiWorkload } from '../../kit/api-deployment.ts';
import { connectMongo } from '../../kit/mongo-client.ts';
import { seeds } from '../../kit/properties.ts';

const OWNERS = ['ann', 'bob', 'cy'];
const OPENING_CENTS = 10_000;
const decimal = (cents: number) => ({ $numberDecimal: (cents / 100).toFixed(2) });
const centsOf = ({ $numberDecimal }) => Number($numberDecimal.replace('.', ''));

test.each(seeds(6))('transfers of decimals in three write regions keep the total, seed %i', async (seed) => {
  const acknowledged: number[] = [];
  let serial = 0;
  const accountsOf = async ({ find }) => {
    const accounts = await find('accounts', { sort: { _id: 1 } });
    expect(accounts.reduce((sum, { balance }) => sum + centsOf(balance), 0)).toBe(
      OWNERS.length * OPENING_CENTS,
    );
    return accounts;
  };
  const accounts = await runApiWorkload(seed, {
    api: 'mongo',
    connect: (endpoint) => connectMongo(endpoint),
    setUp: ({ run }) =>
      run({
        insert: 'accounts',
        documents: OWNERS.map((_id) => ({ _id, balance: decimal(OPENING_CENTS), book: [] })),
      }),
    step: async (client, random) => {
      const [id, cents, [from, to]] = [serial++, random.integer(1, 999), random.shuffled(OWNERS)];
      const session = { lsid: { id }, txnNumber: 1, autocommit: false };
      const book = (_id, by) => ({
        update: 'accounts',
        updates: [{ q: { _id }, u: { $inc: { balance: decimal(by) }, $push: { book: { id, by } } } }],
        ...session,
      });
      try {
        await client.run({ ...book(from, -cents), startTransaction: true });
        await client.run(book(to, cents));
        await client.run({ commitTransaction: 1, ...session });
        acknowledged.push(id);
      } catch (error) {
        // A replicated write has changed one of the accounts.
        if (error.codeName !== 'WriteConflict') throw error;
      }
      await accountsOf(client);
    },
    read: accountsOf,
  });
  for (const { balance, book } of accounts)
    expect(centsOf(balance)).toBe(book.reduce((sum, { by }) => sum + by, OPENING_CENTS));
  const booked = accounts.flatMap(({ book }) => book.map(({ id }) => id));
  expect(acknowledged.length).toBeGreaterThan(50);
  expect(acknowledged.filter((id) => booked.filter((other) => other === id).length !== 2)).toEqual([]);
});
