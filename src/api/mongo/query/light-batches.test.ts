import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { LazyBatches, OneBatch, sliced } from './light-batches.ts';

function watched(batches) {
  const seen = { read: 0, isClosed: false };
  async function* input() {
    try {
      for (const batch of batches) {
        seen.read++;
        yield batch;
      }
    } finally {
      seen.isClosed = true;
    }
  }
  return { seen, input: new LazyBatches(async () => input()) };
}

test('a slice has its documents, reads no further batch, and closes its input', async () => {
  const batches = fc.array(fc.array(fc.nat(), { maxLength: 4 }), { maxLength: 6 });
  const limits = fc.option(fc.integer({ min: 1, max: 9 }), { nil: Infinity });
  const property = fc.property(batches, fc.nat(9), limits, async (all, skip, limit) => {
    const { seen, input } = watched(all);
    const taken = [];
    for await (const batch of sliced(input, skip, limit)) taken.push(...batch);
    expect(taken).toEqual(all.flat().slice(skip, skip + limit));
    const needed = all.filter((_, at) => all.slice(0, at).flat().length < skip + limit);
    expect(seen).toEqual({ read: needed.length, isClosed: true });
  });
  await fc.assert(property);
});

test('lazy batches that are closed unread are never opened', async () => {
  const input = new LazyBatches(() => expect.unreachable());
  await input.return();
  expect((await input.next()).done).toBe(true);
});

test('lazy batches that are closed while they open close their input', async () => {
  const { seen, input } = watched([[1], [2]]);
  const [first] = await Promise.all([input.next(), input.return()]);
  expect([first.value, seen]).toEqual([[1], { read: 1, isClosed: true }]);
});

test('a failure to open reaches the first reader only', async () => {
  const input = new LazyBatches(() => Promise.reject(new RangeError()));
  await expect(input.next()).rejects.toThrow(RangeError);
  expect([(await input.next()).done, (await input.return()).done]).toEqual([true, true]);
});

test('one batch is read once', async () => {
  const input = new OneBatch([1]);
  expect([(await input.next()).value, (await input.next()).done]).toEqual([[1], true]);
});
