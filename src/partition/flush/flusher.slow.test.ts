import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { PartitionNode } from '../../../test/kit/partition-node.ts';
import { createNodeRuntime, type Runtime } from '../../runtime/index.ts';
import { itemKey } from '../codec/item-key.ts';

const ITEMS = 100;
/** The slices of work in one batch: once to build it, and once to notify the partition. */
const PIECES = 2 * (ITEMS / 4);

/** A node with dirty items, where requests take a millisecond in each turn of the event loop. */
async function openBusy(item = {}) {
  const real = createNodeRuntime();
  let turns = 0;
  let isTurnCounted = false;
  const work = { ms: 0 };
  let begin = () => {};
  const runtime: Runtime = {
    ...real,
    slices: undefined,
    // A piece of work lies between two readings, and four fill a slice.
    monotonicMs: () => {
      work.ms += 1 / 16;
      return turns + work.ms;
    },
    soon: (task) =>
      real.soon(() => {
        if (!isTurnCounted) {
          turns++;
          isTurnCounted = true;
          real.soon(() => {
            isTurnCounted = false;
          });
        }
        task();
      }),
    after: (_delayMs, task) => {
      begin = task;
      return () => undefined;
    },
  };
  const { host, partition } = await PartitionNode.open({ number: 1, host: { runtime } });
  const writes = Array.from({ length: ITEMS }, (_, i) => {
    const body = Buffer.from(JSON.stringify({ id: `i${i}`, ...item }));
    const intent = { kind: 'put' as const, priority: undefined, render: () => body };
    return partition.write(itemKey('AA', `i${i}`), () => intent);
  });
  await Promise.all(writes);
  return { host, partition, work, turns: () => turns, begin: () => begin() };
}

test('a background flush skips most turns of a busy event loop', async () => {
  const { partition, turns, begin } = await openBusy();
  begin();
  await expect.poll(() => partition.items.dirty.size).toBe(0);
  expect(turns()).toBeGreaterThan(3 * PIECES);
});

test.each([false, true])('an awaited flush runs at full speed; begun before: %s', async (isBegun) => {
  const { host, partition, turns, begin } = await openBusy();
  if (isBegun) begin();
  await host.drain();
  expect(partition.items.dirty.size).toBe(0);
  expect(turns()).toBeLessThan(1.5 * PIECES);
});

test('items with thousands of terms are indexed one in each turn', async () => {
  const { host, partition, work, turns } = await openBusy({
    words: Array.from({ length: 1_500 }, (_, i) => `w${i}`),
  });
  const seen = new Set<number>();
  for (const dirty of partition.items.dirty.list()) {
    const view = dirty.view.bind(dirty);
    dirty.view = () => {
      seen.add(turns());
      work.ms += 1;
      return view();
    };
  }
  await host.drain();
  expect(seen.size).toBe(ITEMS);
});

test('a trickle of new items is flushed in small batches; replaced ones wait for a full one', async () => {
  let ms = 0;
  const runtime = { ...createNodeRuntime(), monotonicMs: () => ms, after: () => () => undefined };
  const { partition } = await PartitionNode.open({ number: 1, host: { runtime, batchItems: 40 } });
  const write = async (from: number, to: number) => {
    for (let id = from; id < to; id++) {
      const render = () => Buffer.from(`{"id":"${id}"}`);
      await partition.write(itemKey('00', `${id}`), () => ({ kind: 'put', priority: undefined, render }));
    }
  };
  const expectFlushed = async (lsn: number) => {
    await vi.waitFor(() => expect(partition.stored.position.lsn).toBe(lsn));
    await sleep(30);
    expect(partition.stored.position.lsn).toBe(lsn);
  };
  await write(0, 20);
  await expectFlushed(0);
  ms += 100;
  await write(20, 21);
  await expectFlushed(21);
  ms += 100;
  await write(0, 30);
  await expectFlushed(21);
  await write(30, 31);
  await expectFlushed(52);
});

test('a few large items make a batch without waiting for the timer', async () => {
  const runtime = { ...createNodeRuntime(), after: () => () => undefined };
  const { partition } = await PartitionNode.open({ number: 1, host: { runtime, dirtyBytesMax: 64 << 20 } });
  const render = () => Buffer.from(JSON.stringify({ id: 'a', text: 'x'.repeat(250_000) }));
  for (let id = 0; id < 30; id++)
    await partition.write(itemKey('00', `${id}`), () => ({ kind: 'put', priority: undefined, render }));
  await expect.poll(() => partition.stored.position.lsn).toBeGreaterThan(20);
});
