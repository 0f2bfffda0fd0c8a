import { expect, test, vi } from 'vitest';
import { PartitionNode } from '../../../test/kit/partition-node.ts';
import { allRange, pathId, prefixRange } from '../../index/index.ts';
import { createNodeRuntime, type Runtime } from '../../runtime/index.ts';
import type { Posting } from '../../scan/index.ts';
import { itemKey } from '../codec/item-key.ts';
import type { Partition } from '../partition.ts';

function rewrite(partition: Partition, id: string, group = 'another') {
  const body = Buffer.from(JSON.stringify({ id, group }));
  const intent = { kind: 'put' as const, priority: undefined, render: () => body };
  return partition.write(itemKey('AA', id), () => intent);
}

async function write(partition: Partition, count: number): Promise<void> {
  const groupOf = (i: number) => `a long name of group ${i % 7}`;
  await Promise.all(Array.from({ length: count }, (_, i) => rewrite(partition, `i${i}`, groupOf(i))));
  expect(partition.items.dirty.size).toBe(count);
}

test('a query over dirty items finds them all, and yields to other work', async () => {
  const real = createNodeRuntime();
  let turns = 0;
  const runtime: Runtime = {
    ...real,
    slices: undefined,
    monotonicMs: () => 0,
    soon: (task) => {
      turns++;
      real.soon(task);
    },
  };
  const { host, partition } = await PartitionNode.open({ number: 1, host: { runtime } });
  await write(partition, 800);
  const source = await host.openSource(partition);
  turns = 0;
  expect(await source.count({ pathId: pathId(['id']), range: prefixRange('i7') })).toBe(111);
  expect(turns).toBeGreaterThan(4);
  await source.close();
});

test('a query indexes a few new items without waiting for a time slice', async () => {
  const real = createNodeRuntime();
  let ms = 0;
  const soon = vi.fn(real.soon);
  const runtime: Runtime = { ...real, slices: undefined, monotonicMs: () => (ms += 0.001), soon };
  const { host, partition } = await PartitionNode.open({ number: 1, host: { runtime } });
  await write(partition, 30);
  ms += 100;
  const source = await host.openSource(partition);
  soon.mockClear();
  expect(await source.count({ pathId: pathId(['id']), range: allRange() })).toBe(30);
  expect(soon).not.toHaveBeenCalled();
  await source.close();
});

test('a query does not see writes made while its source opens', async () => {
  const real = createNodeRuntime();
  let hurries = false;
  // The clock runs fast, so every check of the time slice yields.
  let ms = 0;
  const runtime: Runtime = { ...real, monotonicMs: () => (hurries ? ++ms * 10 : 0) };
  const { host, partition } = await PartitionNode.open({ number: 1, host: { runtime } });
  await write(partition, 6_000);
  hurries = true;
  const opening = host.openSource(partition);
  const written: Promise<unknown>[] = [];
  for (let isOpen = false; !isOpen;) {
    written.push(rewrite(partition, `i${5_999 - written.length}`));
    const turn = new Promise((resolve) => setImmediate(resolve)).then(() => false);
    isOpen = await Promise.race([opening.then(() => true), turn]);
  }
  await Promise.all(written);
  expect(written.length).toBeGreaterThan(2);
  const source = await opening;
  const count = (group: string) => source.count({ pathId: pathId(['group']), range: prefixRange(group) });
  expect([await count('a long name'), await count('another')]).toEqual([6_000, 0]);
  await source.close();
});

test('a query does not see a later write, even after that is flushed and read from the store', async () => {
  // Nothing stays in the cache but what was read last.
  const { host, partition } = await PartitionNode.open({ number: 1, host: { cacheBytesMax: 4_000 } });
  const { put } = await rewrite(partition, 'a', 'early');
  await host.drain();
  const source = await host.openSource(partition);
  await rewrite(partition, 'a', 'late');
  await host.drain();
  await write(partition, 50);
  await host.drain();
  for (let i = 0; i < 50; i++) partition.lookup(itemKey('AA', `i${i}`));
  expect(partition.lookup(itemKey('AA', 'a'))?.lsn, 'it comes from the store').toBe(0);
  const [item] = await source.load([put?.incarnation ?? 0]);
  expect(String(item?.text)).toContain('early');
  await source.close();
});

test('repeated index scans of one path give the same postings', async () => {
  const { host, partition } = await PartitionNode.open({ number: 1 });
  await write(partition, 700);
  const source = await host.openSource(partition);
  const ask = async (prefix: string, reverse: boolean, after?: Posting) => {
    const range = prefix === '' ? allRange() : prefixRange(prefix);
    const scan = { pathId: pathId(['group']), range, reverse, ...(after && { after }) };
    return source.scanIndex(scan).next(1_000);
  };
  const round = async () => {
    const one = await ask('a long name of group 3', false);
    const all = await ask('', false);
    return { one, all, back: await ask('', true), rest: await ask('', true, all[350]) };
  };
  const first = await round();
  expect([first.one.length, first.all.length, first.rest.length]).toEqual([100, 700, 350]);
  expect(first.back).toEqual(first.all.toReversed());
  expect(first.one).toEqual(first.all.slice(300, 400));
  expect(first.rest).toEqual(first.all.slice(0, 350).toReversed());
  expect(await round()).toEqual(first);
  await source.close();
});
