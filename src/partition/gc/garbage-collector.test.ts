import { expect, test, vi } from 'vitest';
import { PartitionNode } from '../../../test/kit/partition-node.ts';
import { VersionVector } from '../../causality/index.ts';
import { itemKey } from '../codec/item-key.ts';
import type { Intent } from '../write/intent.ts';

const NUMBER = 4;
const put: Intent = {
  kind: 'put',
  priority: undefined,
  render: () => Buffer.from('{"id":"i"}'),
};
const everything = () => true;

/** A node with `count` tombstones, all flushed to the store. */
async function withMarks(count: number): Promise<PartitionNode> {
  const node = await PartitionNode.open({ number: NUMBER, host: { cacheBytesMax: 1 } });
  const keys = Array.from({ length: count }, (_, n) => itemKey('0A', `i${n}`));
  await Promise.all(keys.map((key) => node.partition.write(key, () => put)));
  await Promise.all(keys.map((key) => node.partition.write(key, () => ({ kind: 'delete' }))));
  await node.host.drain();
  return node;
}

test('collecting many tombstones at once causes no backpressure on writers', async () => {
  const { host, partition } = await withMarks(500);
  let isOver = false;
  const collected = host
    .collect(
      () => partition.vector.clone(),
      everything,
      () => [1],
    )
    .finally(() => {
      isOver = true;
    });
  let hadRoom = true;
  while (!isOver) {
    hadRoom &&= host.backpressure() === undefined;
    await new Promise(setImmediate);
  }
  await collected;
  expect(hadRoom, 'whoever writes meanwhile need not wait').toBe(true);
  expect(partition.applied.unsettled).toBe(0);
});

test('the collector does not read tombstones that are not stable yet', async () => {
  const { host, partition, store } = await withMarks(20);
  const read = vi.spyOn(store, 'get');
  const collect = (n: number) =>
    host.collect(
      () => new VersionVector([[1, n]]),
      everything,
      () => [1],
    );
  await collect(20);
  expect(read).not.toHaveBeenCalled();
  // The first five of the deletes.
  await collect(25);
  expect(read).toHaveBeenCalledTimes(5);
  expect(partition.items.unsettled.counts.tombstones).toBe(15);
  await collect(40);
  expect(partition.items.unsettled.size).toBe(0);
});
