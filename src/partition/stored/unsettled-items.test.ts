import { expect, test } from 'vitest';
import { MemoryStoreState } from '../../../test/kit/memory-store.ts';
import { makeFolder, PartitionNode } from '../../../test/kit/partition-node.ts';
import { VersionVector } from '../../causality/index.ts';
import { EMPTY_ITEM } from '../../merge/index.ts';
import type { HeldItem } from '../codec/held-item.ts';
import { itemKey } from '../codec/item-key.ts';
import { unsettledKey } from '../codec/store-key.ts';
import { openConflicts } from '../read/open-conflicts.ts';
import type { Intent } from '../write/intent.ts';
import { UnsettledItems } from './unsettled-items.ts';

const NUMBER = 6;
const KEYS = [itemKey('05', 'one'), itemKey('05', 'two')] as const;
const NONE = { siblings: 0, tombstones: 0, conflicts: 0, undecided: 0 };

function deleted(key: HeldItem['key']): HeldItem {
  const tombstones = [{ incarnation: 1, deletes: [{ origin: 1, n: 1 }] }];
  return { key, state: { ...EMPTY_ITEM, tombstones }, visible: undefined, lsn: 1 };
}

test('tombstones are counted, but not listed as conflicts', () => {
  const items = new UnsettledItems(0);
  for (const key of KEYS) items.note(undefined, deleted(key));
  expect([items.size, items.counts]).toEqual([2, { ...NONE, tombstones: 2 }]);
  expect([items.conflicted(), items.suppressed()]).toEqual([[], []]);
  items.note(deleted(KEYS[0]), { ...deleted(KEYS[0]), state: EMPTY_ITEM });
  expect([items.size, items.counts]).toEqual([1, { ...NONE, tombstones: 1 }]);
});

test('a round begins only when the stable vector has grown, even if it was changed in place', () => {
  const items = new UnsettledItems(1);
  const stable = new VersionVector([[1, 1]]);
  expect(items.beginRound(stable)).toBe(true);
  items.endRound(stable);
  expect(items.beginRound(stable)).toBe(false);
  items.note(undefined, deleted(KEYS[1]));
  expect(items.beginRound(stable)).toBe(false);
  stable.advance(1, 2);
  expect(items.beginRound(stable)).toBe(true);
});

test('a million unsettled items are not scanned every second', () => {
  const items = new UnsettledItems(1_000_000);
  const stable = new VersionVector();
  let rounds = 0;
  for (let second = 1; second <= 100; second++) {
    stable.advance(1, second);
    if (!items.beginRound(stable)) continue;
    rounds++;
    items.endRound(stable);
  }
  expect(rounds).toBe(2);
});

test.each(['this', 'an earlier'])('unsettled items stored by %s program are reloaded', async (program) => {
  const put = (by: string): Intent => ({
    kind: 'put',
    priority: undefined,
    keeps: true,
    render: () => Buffer.from(JSON.stringify({ by })),
  });
  const west = { number: NUMBER, folder: await makeFolder(), state: new MemoryStoreState() };
  const [before, east] = [
    await PartitionNode.open(west),
    await PartitionNode.open({ number: NUMBER, origin: 2 }),
  ];
  for (const { partition } of [before, east]) await partition.write(KEYS[0], () => put('somebody'));
  await before.partition.write(KEYS[1], () => put('West'));
  await before.partition.write(KEYS[1], () => ({ kind: 'delete' }));
  await before.partition.receive(await east.partition.read(1, 1 << 20));
  await before.host.drain();
  const empty = KEYS.map((key) => ({ key: unsettledKey(NUMBER, key), value: Buffer.alloc(0) }));
  if (program === 'an earlier') await before.store.write(empty);
  const { conflicts } = openConflicts(before.partition);
  expect(conflicts).toHaveLength(1);
  await before.crash();
  const { partition } = await PartitionNode.open(west);
  expect(openConflicts(partition).conflicts).toEqual(conflicts);
  expect(partition.items.unsettled.counts).toEqual({
    siblings: 1,
    tombstones: 1,
    conflicts: 1,
    undecided: 1,
  });
  expect(partition.applied.unsettled).toBe(2);
});
