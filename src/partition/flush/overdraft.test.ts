import { expect, test } from 'vitest';
import { PartitionNode } from '../../../test/kit/partition-node.ts';
import { itemKey } from '../codec/item-key.ts';

const PUT = { kind: 'put', render: () => Buffer.from('{}') };

test('one commit beyond the limit of the backlog leaves room for other writers, but a second does not', async () => {
  const { host, partition } = await PartitionNode.open({
    number: 1,
    host: { batchItems: 16, dirtyBytesMax: 60_000 },
  });
  const commits = [];
  /** Applies a long commit at once, so that no flush begins. */
  const apply = () => {
    const transaction = partition.writes.begin('AA');
    for (let n = 0; n < 50; n++) transaction.write(itemKey('AA', `${commits.length} ${n}`), PUT);
    commits.push(transaction.commit({ mayYield: true }));
    partition.applied.finish();
  };
  for (const _ of ['first', 'after a flush']) {
    apply();
    expect(host.backpressure()).toBeUndefined();
    apply();
    expect(host.backpressure()).toBeDefined();
    await Promise.all(commits);
    await host.drain();
  }
});
