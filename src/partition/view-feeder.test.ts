import { expect, test } from 'vitest';
import { PartitionNode } from '../../test/kit/partition-node.ts';
import { createNodeRuntime, type Runtime } from '../runtime/index.ts';
import { itemKey } from './item-key.ts';

const ITEMS = 100;
/** From the first of them until a batch begins. */
const WAITED_MS = 1_000;

/**
 * A node with items that have waited for a while, in which the batch goes through its pieces while no time
 * passes: `rests` are the pauses that it makes, and last until somebody ends them if they are endless.
 */
async function open({ isEndless = false, item = {} } = {}) {
  const real = createNodeRuntime();
  const rests: number[] = [];
  let nowMs = 0;
  let begin = () => {};
  const runtime: Runtime = {
    ...real,
    monotonicMs: () => nowMs,
    after: (delayMs, task) => {
      // The batch is due: its first piece has not begun.
      if (delayMs > WAITED_MS) {
        begin = task;
        return () => undefined;
      }
      rests.push(delayMs);
      if (isEndless) return () => undefined;
      nowMs += delayMs;
      return real.after(0, task);
    },
  };
  const { host, partition } = await PartitionNode.open({ number: 1, host: { runtime } });
  const writes = Array.from({ length: ITEMS }, (_, i) => {
    const id = `i${i}`;
    const parsed = { id, ...item };
    const body = Buffer.from(JSON.stringify(parsed));
    const intent = { kind: 'put' as const, priority: undefined, render: () => ({ body, parsed }) };
    return partition.write(itemKey('AA', id), () => intent);
  });
  await Promise.all(writes);
  nowMs += WAITED_MS;
  return { host, partition, rests, begin: () => begin() };
}

test('a batch that nobody waits for takes half of the time in which it came', async () => {
  const { partition, rests, begin } = await open();
  begin();
  await expect.poll(() => partition.dirty.size).toBe(0);
  expect(rests.length).toBeGreaterThan(5);
  const rested = rests.reduce((sum, ms) => sum + ms, 0);
  expect(rested).toBeGreaterThan(WAITED_MS * 0.4);
  expect(rested).toBeLessThanOrEqual(WAITED_MS * 0.5);
});

test('a batch is quick when somebody waits for its end', async () => {
  const { host, partition, rests } = await open();
  await host.drain();
  expect(partition.dirty.size).toBe(0);
  expect(rests).toEqual([]);
});

test('whoever comes to wait ends the rest of a batch', async () => {
  const { host, partition, rests, begin } = await open({ isEndless: true });
  begin();
  await expect.poll(() => rests.length).toBe(1);
  await host.drain();
  expect(partition.dirty.size).toBe(0);
  expect(rests.length).toBe(1);
});

test('items with thousands of terms go one by one', async () => {
  const words = Array.from({ length: 1_500 }, (_, i) => `w${i}`);
  const { partition, rests, begin } = await open({ item: { words } });
  begin();
  await expect.poll(() => partition.dirty.size, { timeout: 20_000 }).toBe(0);
  expect(rests.length).toBeGreaterThan(ITEMS / 2);
});
