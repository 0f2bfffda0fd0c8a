import { expect, test, vi } from 'vitest';
import { PartitionNode } from '../../../test/kit/partition-node.ts';
import { equalRange, pathId } from '../../index/index.ts';
import { createNodeRuntime } from '../../runtime/index.ts';
import { itemKey } from '../codec/item-key.ts';
import { DirtyItem } from './dirty-item.ts';
import { impliedValues } from './dirty-lookup.ts';

const groupIs = (value) => ({ kind: 'equals', path: ['group'], value }) as const;
const implied = (filter) => impliedValues(filter, ([field]) => field !== 'unindexed');

function write(partition, id: string, group?: number) {
  const body = Buffer.from(JSON.stringify({ id, group, kind: 'same' }));
  const intent = group === undefined ? { kind: 'delete' } : { kind: 'put', render: () => body };
  return partition.write(itemKey('AA', id), () => intent);
}

async function idsIn(source, group: number): Promise<string[]> {
  const cursor = source.scanIndexNumbers({ pathId: pathId(['group']), range: equalRange(group) });
  const items = await source.load(await cursor.next(1_000));
  await cursor.close();
  await source.close();
  return items.map(({ text }) => JSON.parse(text).id).sort();
}

test('a filter implies values only where every match has one', () => {
  const nested = { kind: 'in', path: ['group', null, '_value'], values: [2] } as const;
  const other = { kind: 'defined', path: ['group'] } as const;
  expect(implied({ kind: 'and', terms: [other, { kind: 'or', terms: [groupIs(1), nested] }] })).toEqual([
    { field: 'group', values: [1, 2] },
  ]);
  expect(implied({ ...nested, path: ['unindexed'] })).toEqual([]);
  for (const term of [other, { ...nested, path: ['size'] }, { kind: 'and', terms: [] }])
    expect(implied({ kind: 'or', terms: [groupIs(1), term] })).toEqual([]);
});

test.each([100, 1_000])('a scan for a value visits the same few of %i dirty items', async (count) => {
  const after = () => () => {};
  const options = { runtime: { ...createNodeRuntime(), after }, batchItems: 1e6, dirtyBytesMax: 1e9 };
  const { host, partition } = await PartitionNode.open({ number: 1, host: options });
  await Promise.all(Array.from({ length: count }, (_, n) => write(partition, `i${n}`, n)));
  const backpressure = vi.fn();
  const matching = { kind: 'and', terms: [{ kind: 'equals', path: ['kind'], value: 'same' }, groupIs(7)] };
  const find = async () => idsIn(await host.openSource(partition, { matching, backpressure }), 7);
  await find();
  await write(partition, 'new', 7);
  const visits = vi.spyOn(DirtyItem.prototype, 'form', 'get');
  expect(await find()).toEqual(['i7', 'new']);
  expect(visits.mock.calls.length).toBeLessThan(20);
  visits.mockRestore();
  expect(partition.items.dirty.size).toBe(count + 1);
  expect(backpressure).not.toHaveBeenCalled();
});

test('scans for a value see every change, also during flushes', async () => {
  const { host, partition } = await PartitionNode.open({ number: 1, writeMsMax: 5 });
  const groups = new Map<string, number | undefined>();
  let state = 1;
  const below = (end: number): number => {
    state = (state * 48_271) % 2_147_483_647;
    return state % end;
  };
  const flushes = [];
  for (let round = 0; round < 60; round++) {
    const writes = Array.from({ length: 40 }, () => {
      const id = `i${below(150)}`;
      const group = groups.get(id) !== undefined && below(10) === 0 ? undefined : below(12);
      groups.set(id, group);
      return write(partition, id, group);
    });
    if (round % 3 === 0) flushes.push(host.drain());
    const group = below(12);
    const source = await host.openSource(partition, { matching: groupIs(group) });
    const expected = [...groups.keys()].filter((id) => groups.get(id) === group).sort();
    expect(await idsIn(source, group)).toEqual(expected);
    await Promise.all(writes);
  }
  await Promise.all(flushes);
});
