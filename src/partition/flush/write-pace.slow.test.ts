import { expect, onTestFinished, test } from 'vitest';
import { createMemoryStore } from '../../../test/kit/memory-store.ts';
import { PartitionNode } from '../../../test/kit/partition-node.ts';
import { createSimulatedClock } from '../../../test/kit/simulated-clock.ts';
import { wrapped } from '../../../test/kit/wrapped.ts';
import { createMemoryLog } from '../../log/index.ts';
import { sleep } from '../../runtime/index.ts';
import { itemKey } from '../codec/item-key.ts';

const LIMIT_BYTES = 24 << 20;
const ITEMS = 30_000;

test.each([0.1, 1, 5])(
  'writers go on steadily beside a store that takes %d ms for an item',
  async (itemMs) => {
    const runtime = createSimulatedClock();
    onTestFinished(() => runtime.halt());
    const inner = createMemoryStore();
    const batch = () => {
      const own = inner.batch();
      let items = 0;
      const set = (key, value) => {
        if (key[4] === 'd'.charCodeAt(0)) items++;
        own.set(key, value);
      };
      return { ...own, set, commit: () => sleep(runtime, items * itemMs).then(own.commit) };
    };
    const parts = { runtime, log: createMemoryLog({ runtime }), store: wrapped(inner, { batch }) };
    const { host, partition } = await runtime.standStill(
      PartitionNode.open({ number: 1, host: { ...parts, dirtyBytesMax: LIMIT_BYTES } }),
    );
    const startMs = runtime.monotonicMs();
    let [written, longestMs] = [0, 0];
    const load = async () => {
      while (written < ITEMS) {
        const sinceMs = runtime.monotonicMs();
        await host.backpressure();
        longestMs = Math.max(longestMs, runtime.monotonicMs() - sinceMs);
        const put = { kind: 'put', render: () => Buffer.from('{}') };
        const writes = Array.from({ length: 10 }, () =>
          partition.write(itemKey('AA', `${written++}`), () => put),
        );
        await Promise.all([...writes, sleep(runtime, itemMs)]);
      }
    };
    await Promise.all([load(), load(), load(), load()]);
    await host.drain();
    // The limit has room for 8,000 items.
    expect(longestMs / itemMs).toBeLessThan(800);
    expect((runtime.monotonicMs() - startMs) / itemMs).toBeLessThan(1.1 * ITEMS);
  },
);
