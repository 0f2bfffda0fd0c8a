import { expect, test } from 'vitest';
import { CooperativeScheduler, createNodeRuntime } from '../../runtime/index.ts';
import { ContendedItems } from './contended-items.ts';
import { OptimisticTransaction, replay } from './optimistic-transaction.ts';

const path = { database: 'd', container: 'c' };

/** A shard with one counter in each logical partition, and a router that increments them. */
function open() {
  const counters = new Map(['a', 'b', 'c'].map((key) => [key, 0]));
  const contended = new ContendedItems();
  const itemOf = (n) => ({ body: Buffer.from(String(n)), etag: `"${n}"`, time: 1 });
  const keyOf = (keys, id) => keys[keys.length > 1 ? Number.parseInt(id, 10) : 0];
  const shardFor = (keys) => ({
    async transact(_scope, body) {
      const staged = new Map();
      body({
        get: (id) => itemOf(counters.get(keyOf(keys, id))),
        write: (id, change) => itemOf(staged.set(keyOf(keys, id), Number(change.body)).get(keyOf(keys, id))),
      });
      for (const [key, n] of staged) counters.set(key, n);
      return {};
    },
  });
  /** Resolves with the number of round trips. */
  async function increment(keys, refusal?) {
    const [first, ...others] = keys.map((key) => ({ path, partitionKey: [key] }));
    const scope = others.length > 0 ? { ...first, others } : first;
    const body = (items) => {
      for (const id of others.length > 0 ? keys.map((_, part) => `${part} n`) : ['n']) {
        const n = Number(items.get(id)?.body ?? 0);
        items.write(id, { kind: 'put', body: Buffer.from(String(n + 1)) });
      }
    };
    let trips = 0;
    const send = (attempt) => {
      if (++trips > 1 && refusal) throw refusal;
      return replay(shardFor(keys), scope, attempt);
    };
    const transaction = new OptimisticTransaction(new CooperativeScheduler(createNodeRuntime()));
    await contended.commit(scope, transaction, () => transaction.attempt(body, send));
    return trips;
  }
  return { counters, increment };
}

const SHAPES = ['abc', 'cba', 'bc', 'a', 'ca', 'b'].map((keys) => [...keys]);

test('writers of the same items queue up, in whatever order and combination they name them', async () => {
  const { counters, increment } = open();
  const callers = Array.from({ length: 5 }, () => SHAPES).flat();
  const trips = [];
  await Promise.all(
    callers.map(async (keys) => {
      for (let round = 0; round < 10; round++) trips.push(await increment(keys));
    }),
  );
  expect([...counters.values()]).toEqual([200, 200, 200]);
  expect(Math.max(...trips)).toBeLessThanOrEqual(4);
  // One round trip joins the queue, and one commits on the result of the previous writer.
  expect(trips.filter((count) => count > 2).length).toBeLessThanOrEqual(callers.length);
});

test('a writer that fails at the head of the queue does not block the others', async () => {
  const { counters, increment } = open();
  const refusal = new Error('refused');
  const outcomes = await Promise.allSettled(
    SHAPES.map(async (keys, index) => {
      await increment(keys);
      await increment(keys, index === 1 ? refusal : undefined);
      await increment(keys);
    }),
  );
  expect(outcomes.filter(({ status }) => status === 'rejected')).toHaveLength(1);
  expect([...counters.values()]).toEqual([10, 10, 10]);
});
