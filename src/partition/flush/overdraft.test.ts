import { expect, test } from 'vitest';
import { PartitionNode } from '../../../test/kit/partition-node.ts';
import { itemKey } from '../codec/item-key.ts';
import { Overdraft } from './overdraft.ts';

const MB = 1 << 20;
const limit = () => 30 * MB;

test.each([
  ['two long commits whose steps interleave', [{ longCommit: {} }, { longCommit: {} }], 0, 58],
  ['an entry that is applied in one step', [{ lsn: 1 }], 0, 29],
  ['many entries', [{ lsn: 1 }], 1, 0],
])('a commit counts for a third of the limit until it is flushed: %s', (_, positions, lsnStep, ignored) => {
  const overdraft = new Overdraft();
  for (let item = 0; item < 40; item++)
    for (const applied of positions) {
      applied.lsn += lsnStep;
      overdraft.add(applied, MB, limit);
    }
  overdraft.noteBatchEnded();
  overdraft.noteBatchTaken();
  expect(overdraft.bytes).toBe(ignored * MB);
  overdraft.noteBatchEnded();
  expect(overdraft.bytes).toBe(0);
});

test('a commit beyond the limit of the backlog leaves room for other writers, until they fill it', async () => {
  const { host, partition } = await PartitionNode.open({ number: 1, host: { dirtyBytesMax: 9 * MB } });
  const commit = (count) => {
    const transaction = partition.writes.begin('AA');
    for (let n = 0; n < count; n++)
      transaction.write(itemKey('AA', `${count} ${n}`), { kind: 'put', render: () => Buffer.from('{}') });
    return transaction.commit();
  };
  const first = commit(3_500);
  expect(host.backpressure()).toBeUndefined();
  const second = commit(400);
  expect(host.backpressure()).toBeDefined();
  await Promise.all([first, second]);
  await host.drain();
});
