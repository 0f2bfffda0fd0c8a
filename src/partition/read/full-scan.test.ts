import { expect, onTestFinished, test, vi } from 'vitest';
import { PartitionNode } from '../../../test/kit/partition-node.ts';
import { itemKey } from '../codec/item-key.ts';
import { StoredDocument } from '../codec/stored-document.ts';

const COUNT = 500;

/** A partition whose items are all in the store, and none in the cache. */
async function open(options = { cacheBytesMax: 4 << 20 }) {
  const { host, partition, store } = await PartitionNode.open({ number: 1, host: options });
  const write = (n: number, group = n) => {
    const body = Buffer.from(JSON.stringify({ id: `i${n}`, group }));
    return partition.write(itemKey('AA', `i${n}`), () => ({ kind: 'put', render: () => body }));
  };
  await Promise.all(Array.from({ length: COUNT }, (_, n) => write(n)));
  await host.drain();
  const decoded = vi.spyOn(StoredDocument, 'of');
  onTestFinished(() => decoded.mockRestore());
  /** The groups of the first items, and how many records came from the store. */
  const scan = async (source, countMax = Number.POSITIVE_INFINITY) => {
    decoded.mockClear();
    const cursor = source.scanNumbers({});
    const groups = [];
    while (groups.length < countMax) {
      const items = await source.load(await cursor.next(50));
      if (items.length === 0) break;
      groups.push(...items.map(({ text }) => JSON.parse(text).group));
    }
    await cursor.close();
    await source.close();
    return { groups, read: decoded.mock.calls.length };
  };
  return { host, store, write, scan, source: () => host.openSource(partition) };
}

const ALL = Array.from({ length: COUNT }, (_, n) => n);

test('a full scan reads from the store only what an earlier one did not cache', async () => {
  const { scan, source } = await open();
  expect(await scan(await source(), 200)).toEqual({ groups: ALL.slice(0, 200), read: 200 });
  expect(await scan(await source())).toEqual({ groups: ALL, read: COUNT - 200 });
  expect(await scan(await source())).toEqual({ groups: ALL, read: 0 });
});

test('a full scan beyond the cache gives all items', async () => {
  const { scan, source } = await open({ cacheBytesMax: 20_000 });
  for (let round = 0; round < 3; round++) expect((await scan(await source())).groups).toEqual(ALL);
});

test('a full scan shows its snapshot, and caches no version that a flush has replaced', async () => {
  const { host, write, scan, source } = await open();
  const old = await source();
  await write(7, -1);
  const dirty = await source();
  await host.drain();
  expect((await scan(dirty)).groups).toEqual(ALL.with(7, -1));
  expect((await scan(await source())).groups).toEqual(ALL.with(7, -1));
  expect((await scan(old)).groups).toEqual(ALL);
  expect((await scan(await source())).groups).toEqual(ALL.with(7, -1));
});

test('a source that opens during a flush caches no version that the flush replaces', async () => {
  const { host, store, write, source } = await open({ cacheBytesMax: 20_000 });
  const groupsIn = async (opened) => {
    const cursor = opened.scanNumbers({ isBare: true });
    const items = await opened.load(await cursor.next(COUNT));
    await cursor.close();
    await opened.close();
    return items.map(({ text }) => JSON.parse(text).group);
  };
  let during: unknown;
  const batch = store.batch();
  const commit = batch.commit.bind(batch);
  vi.spyOn(store, 'batch').mockReturnValueOnce(batch);
  vi.spyOn(batch, 'commit').mockImplementation(async () => {
    during = await source();
    await commit();
  });
  await Promise.all(ALL.map((n) => write(n, -1)));
  await host.drain();
  expect(new Set(await groupsIn(during))).toEqual(new Set([-1]));
  expect(new Set(await groupsIn(await source()))).toEqual(new Set([-1]));
});
