import { describe, expect, test } from 'vitest';
import { MemoryStoreState } from '../../../test/kit/memory-store.ts';
import { EVERYTHING, makeFolder, PartitionNode } from '../../../test/kit/partition-node.ts';
import { allRange, equalRange, pathId, rangeAbove, typeRange } from '../../index/index.ts';
import { CooperativeScheduler, createNodeRuntime, SliceQueue } from '../../runtime/index.ts';
import type { Store } from '../../store/index.ts';
import { itemKey } from '../codec/item-key.ts';
import { blockKey, kindEnd } from '../codec/store-key.ts';
import { type IndexRun, keyTerm } from '../indexing/index-runs.ts';
import { chooseRuns } from './index-compactor.ts';

const runtime = createNodeRuntime();
const NUMBER = 3;

function start(folder: string, state: MemoryStoreState): Promise<PartitionNode> {
  return PartitionNode.open({ number: NUMBER, folder, state, writeMsMax: 1 });
}

/** Compares the index of one path with the items. */
async function compareIndex({ host, partition }: PartitionNode): Promise<number> {
  const source = await host.openSource(partition);
  const all = source.scanNumbers({});
  const numbers = await all.next(10_000);
  await all.close();
  const items = await source.load(numbers);
  const cursor = source.scanIndex({ pathId: pathId(['v']), range: allRange() });
  const found = (await cursor.next(10_000)).map(({ value, number }) => `${value.toString('hex')}/${number}`);
  const bare = await source.scanNumbers({ isBare: true }).next(10_000);
  expect(bare).toEqual(numbers);
  expect(await source.count()).toBe(numbers.length);
  for (const range of [allRange(), equalRange(3), rangeAbove(4, true), typeRange('string')]) {
    const scope = { pathId: pathId(['v']), range };
    const postings = source.scanIndex(scope);
    const wanted = (await postings.next(10_000)).map(({ number }) => number);
    await postings.close();
    const alone = source.scanIndexNumbers(scope);
    const listed = [...(await alone.next(7)), ...(await alone.next(10_000))];
    expect(listed.sort()).toEqual(wanted.sort());
    expect(await source.count(scope)).toBe(wanted.length);
    expect(source.estimate(scope).atLeast).toBeLessThanOrEqual(wanted.length + partition.items.dirty.size);
  }
  const keyed = await source.scanNumbers({ epkRange: { min: '', max: 'FF' } }).next(10_000);
  await cursor.close();
  await source.close();
  const expected = items.flatMap((item) => {
    const terms = item === undefined ? [] : EVERYTHING.termsOf(item.text).texts();
    const own = terms.filter((term) => term.startsWith(pathId(['v']).toString('latin1')));
    return own.map((term) => `${Buffer.from(term.slice(8), 'latin1').toString('hex')}/${item?.number}`);
  });
  expect([...found].sort()).toEqual(expected.sort());
  expect(keyed).toEqual(numbers);
  return numbers.length;
}

/** Ids of the runs that have blocks in the store. */
async function storedRuns(store: Store): Promise<number[]> {
  const snapshot = store.snapshot();
  const cursor = snapshot.scan({ from: blockKey(NUMBER, 0, 0), to: kindEnd(NUMBER, 'x') });
  const pairs = await cursor.next(100_000);
  await cursor.close();
  await snapshot.close();
  return [...new Set(pairs.map(([key]) => key.readUInt32BE(5)))];
}

const nextTurn = () => new Promise<void>((resolve) => runtime.after(2, resolve));

describe('the runs of an index', () => {
  test('are merged during writes and after crashes, and agree with the items', async () => {
    const directory = await makeFolder();
    const state = new MemoryStoreState();
    let node = await start(directory, state);
    let chance = 12_345;
    const below = (limit: number) => {
      chance = (chance * 1_103_515_245 + 12_345) % 2_147_483_648;
      return Math.floor((chance / 2_147_483_648) * limit);
    };
    const present = new Set<string>();
    for (let round = 0; round < 150; round++) {
      const waiting: Promise<unknown>[] = [];
      for (let i = below(6); i >= 0; i--) {
        const id = `i${below(40)}`;
        const key = itemKey('AA', id);
        if (present.has(id) && below(3) === 0) {
          present.delete(id);
          waiting.push(node.partition.write(key, () => ({ kind: 'delete' })));
          continue;
        }
        present.add(id);
        const body = Buffer.from(
          JSON.stringify({ id, v: below(8), w: below(1000), t: [below(3), below(3)] }),
        );
        waiting.push(
          node.partition.write(key, () => ({
            kind: 'put',
            priority: undefined,
            render: () => body,
          })),
        );
      }
      await Promise.all(waiting);
      if (below(3) > 0) await node.host.drain();
      if (round % 10 === 0) expect(await compareIndex(node)).toBe(present.size);
      if (below(25) === 0) {
        await node.crash();
        node = await start(directory, state);
      }
    }
    expect(await compareIndex(node)).toBe(present.size);
    const { index } = node.partition.stored;
    for (let wait = 0; wait < 500 && chooseRuns(index.committed.runs) !== undefined; wait++) await nextTurn();
    await node.host.drain();
    for (let wait = 0; wait < 50; wait++) await nextTurn();
    expect(await compareIndex(node)).toBe(present.size);
    expect(index.committed.runs.length).toBeLessThan(8);
    const named = index.committed.runs.map(({ id }) => id);
    expect((await storedRuns(node.store)).sort(), 'nothing is left of runs that were merged').toEqual(
      [...named].sort(),
    );
    await node.close();
  });

  test('become one without any write when queries search them often and the disk has room', async () => {
    let hasRoom = false;
    const node = await PartitionNode.open({ number: NUMBER, host: { hasRoomFor: () => hasRoom } });
    const { host, partition } = node;
    for (let round = 0; round < 5; round++) {
      for (const id of [`i${round}`, 'again']) {
        const render = () => Buffer.from(JSON.stringify({ id, v: round }));
        await partition.write(itemKey('AA', id), () => ({ kind: 'put', priority: undefined, render }));
      }
      await host.drain();
    }
    const countRuns = async () => {
      await host.collect(
        () => partition.vector,
        () => true,
        () => [1],
      );
      await host.drain();
      return partition.stored.index.committed.runs.length;
    };
    expect([await countRuns(), await countRuns()]).toEqual([5, 5]);
    for (let query = 0; query < 20; query++) await compareIndex(node);
    for (let round = 0; round < 10; round++) expect(await nextTurn().then(countRuns)).toBe(5);
    hasRoom = true;
    await expect.poll(countRuns, { timeout: 20_000 }).toBe(1);
    expect(await compareIndex(node)).toBe(6);
  });

  test('stop merging at background pace when a shutdown waits, however busy the process is', async () => {
    let busyMs = 0;
    const soon = (task: () => void) =>
      runtime.soon(() => {
        busyMs += 1;
        task();
      });
    const slices = new SliceQueue({ soon, monotonicMs: () => busyMs });
    const busy = { ...runtime, slices };
    let isOver = false;
    const anotherRegion = (async () => {
      for (const turn = new CooperativeScheduler(busy).beginInBackground(); !isOver;) await turn();
    })();
    const { host, partition } = await PartitionNode.open({ number: NUMBER, host: { runtime: busy } });
    const body = Buffer.from(JSON.stringify({ v: [...Array(500).keys()] }));
    const intent = { kind: 'put' as const, priority: undefined, render: () => body };
    for (let run = 0; run < 8; run++) {
      await partition.write(itemKey('0A', `i${run}`), () => intent);
      await host.drain();
    }
    while (!partition.stored.index.isMerging) await new Promise<void>((resolve) => runtime.soon(resolve));
    await new Promise<void>((resolve) => runtime.soon(resolve));
    const beforeMs = busyMs;
    await host.abandon();
    // The other region's job may first use up its 256 slices. At background pace each would take 5 ms.
    expect(busyMs - beforeMs).toBeLessThan(800);
    isOver = true;
    await anotherRegion;
  });

  test('of a dropped partition leave nothing behind', async () => {
    const node = await start(await makeFolder(), new MemoryStoreState());
    const key = itemKey('AA', 'a');
    for (let i = 0; i < 12; i++) {
      const body = Buffer.from(JSON.stringify({ id: 'a', v: i }));
      await node.partition.write(key, () => ({ kind: 'put', priority: undefined, render: () => body }));
      await node.host.drain();
    }
    await node.host.lifecycle.drop(NUMBER);
    for (let wait = 0; wait < 20; wait++) await nextTurn();
    expect(await storedRuns(node.store)).toEqual([]);
    await node.close();
  });
});

describe('the choice of runs', () => {
  const run = (kilobytes: number, seeks = 0): IndexRun => ({
    id: kilobytes,
    blockCount: 1,
    bytes: kilobytes * 1024,
    sum: 1,
    fences: undefined,
    seeks,
  });
  const sizes = (...kilobytes: number[]) =>
    chooseRuns(kilobytes.map((size) => run(size)))?.map(({ id }) => id);

  test('takes enough runs of one tier, with the smaller ones after them', () => {
    expect(sizes()).toBeUndefined();
    expect(sizes(1, 1, 1, 1, 1, 1, 1)).toBeUndefined();
    expect(sizes(1, 1, 1, 1, 1, 1, 1, 1)).toEqual([1, 1, 1, 1, 1, 1, 1, 1]);
    expect(sizes(900, 50, 1, 1, 1, 1, 1, 1, 1, 1)).toHaveLength(8);
    expect(sizes(900, 50, 60, 70, 50, 60, 70, 50, 60, 1, 1)).toHaveLength(10);
  });

  test('takes more of the newest runs as queries seek in them more often', () => {
    const after = (seeks: number) =>
      chooseRuns([90_000, 900, 50, 1].map((size) => run(size, seeks)))?.map(({ id }) => id);
    expect(after(100)).toBeUndefined();
    expect(after(1_000)).toEqual([50, 1]);
    expect(after(10_000)).toEqual([900, 50, 1]);
    expect(after(200_000)).toEqual([90_000, 900, 50, 1]);
    expect(chooseRuns([run(1, 1e9)])).toBeUndefined();
  });

  test('merges for queries only as much as fits on the disk', () => {
    const runs = [90_000, 900, 50, 1].map((size) => run(size, 200_000));
    expect(chooseRuns(runs, (bytes) => bytes < 1 << 20)?.map(({ id }) => id)).toEqual([900, 50, 1]);
  });

  test('never passes over a larger run', () => {
    expect(sizes(1, 1, 1, 1, 900, 1, 1, 1, 1)).toBeUndefined();
  });
});

test('the key term of an item has a reserved path id', () => {
  expect(keyTerm('05C1').startsWith('\0'.repeat(8))).toBe(true);
});
