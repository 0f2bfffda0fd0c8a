import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { PartitionNode } from '../../../test/kit/partition-node.ts';
import { runs } from '../../../test/kit/properties.ts';
import { VersionVector } from '../../causality/index.ts';
import { createNodeRuntime } from '../../runtime/index.ts';
import type { Store, StoreSnapshot } from '../../store/index.ts';
import { type ItemKey, itemKey } from '../codec/item-key.ts';
import type { Intent } from '../write/intent.ts';

const NUMBER = 8;
const IDS = ['a', 'b', 'c', 'd'];
const real = createNodeRuntime();
const everything = () => true;
const put = (id: string, ttl?: number): Intent => ({
  kind: 'put',
  priority: undefined,
  ttl,
  render: () => Buffer.from(JSON.stringify({ id })),
});

/** A node whose items live for ten seconds, and whose clock is set by the test. */
class Expiring {
  static async open(writeMsMax?: number): Promise<Expiring> {
    const clock = { ms: real.nowMs() };
    const host = { runtime: { ...real, nowMs: () => clock.ms }, batchItems: 3 };
    const node = await PartitionNode.open({
      number: NUMBER,
      host,
      ...(writeMsMax === undefined ? {} : { writeMsMax }),
    });
    await node.host.lifecycle.setDefaultTtl(node.partition, 10);
    return new Expiring(clock, node);
  }

  readonly clock: { ms: number };
  readonly node: PartitionNode;

  private constructor(clock: { ms: number }, node: PartitionNode) {
    this.clock = clock;
    this.node = node;
  }

  write(id: string, ttl?: number): Promise<unknown> {
    return this.node.partition.write(itemKey('0A', id), () => put(id, ttl));
  }

  /** `isStable`: whether all regions have everything. */
  collect(isStable: boolean, isOurs = everything): Promise<void> {
    const stable = isStable ? this.node.partition.vector.clone() : new VersionVector([[1, 0]]);
    return this.node.host.collect(
      () => stable,
      isOurs,
      () => [1],
    );
  }

  async listed(): Promise<string[]> {
    const source = await this.node.host.openSource(this.node.partition);
    const cursor = source.scanNumbers({});
    const items = await source.load(await cursor.next(100));
    await cursor.close();
    await source.close();
    return items.map((item) => (JSON.parse(String(item?.text)) as { id: string }).id).sort();
  }

  shown(): string[] {
    const { partition } = this.node;
    const isShown = (key: ItemKey) => partition.shown(partition.lookup(key)) !== undefined;
    return IDS.filter((id) => isShown(itemKey('0A', id)));
  }
}

const id = fc.constantFrom(...IDS);
const step = fc.oneof(
  { weight: 4, arbitrary: fc.tuple(fc.constant('write' as const), id, fc.constantFrom(undefined, 4, -1)) },
  { weight: 1, arbitrary: fc.tuple(fc.constant('delete' as const), id) },
  { weight: 3, arbitrary: fc.tuple(fc.constant('pass' as const), fc.constantFrom(-7_000, -1, 3_000, 9_000)) },
  { weight: 2, arbitrary: fc.tuple(fc.constant('feed' as const), fc.boolean()) },
  { weight: 1, arbitrary: fc.tuple(fc.constant('collect' as const), fc.boolean()) },
  { weight: 1, arbitrary: fc.tuple(fc.constant('rule' as const), fc.constantFrom(undefined, 2, 10)) },
);
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

async function perform(world: Expiring, one: Step): Promise<void> {
  const { host, partition } = world.node;
  switch (one[0]) {
    case 'write':
      await world.write(one[1], one[2]);
      return;
    case 'delete':
      if (world.shown().includes(one[1]))
        await partition.write(itemKey('0A', one[1]), () => ({ kind: 'delete' }));
      return;
    case 'pass':
      world.clock.ms += one[1];
      return;
    case 'feed': {
      // The test may go on while the flush is still running.
      const flushed = host.drain();
      if (one[1]) await flushed;
      return;
    }
    case 'collect':
      return world.collect(one[1]);
    case 'rule':
      return host.lifecycle.setDefaultTtl(partition, one[1]);
  }
}

test('queries find exactly the visible items, whatever expires, revives or is being flushed', async () => {
  const steps = fc.array(step, { minLength: 5, maxLength: 30, size: 'max' });
  await fc.assert(
    fc.property(steps, async (some) => {
      const world = await Expiring.open(1);
      for (const one of some) {
        await perform(world, one);
        expect(await world.listed(), one[0]).toEqual(world.shown());
      }
      await world.node.crash();
    }),
    { numRuns: runs(20) },
  );
});

/** Counts the reads of the expiry index, and holds hooks that run once during a read. */
interface Look {
  read: number;
  meanwhile?: (() => Promise<void>) | undefined;
  whileClosing?: (() => Promise<void>) | undefined;
}

function watchDeadlines(store: Store): Look {
  const look: Look = { read: 0 };
  const snapshot = store.snapshot.bind(store);
  store.snapshot = () => {
    const inner = snapshot();
    const scan: StoreSnapshot['scan'] = (range) => {
      const cursor = inner.scan(range);
      return {
        next: async (limit) => {
          const pairs = await cursor.next(limit);
          if (range.from[4] !== 'e'.charCodeAt(0)) return pairs;
          look.read += pairs.length;
          const { meanwhile } = look;
          look.meanwhile = undefined;
          await meanwhile?.();
          return pairs;
        },
        close: () => cursor.close(),
      };
    };
    return {
      get: inner.get.bind(inner),
      getMany: inner.getMany.bind(inner),
      scan,
      close: async () => {
        const { whileClosing } = look;
        look.whileClosing = undefined;
        await whileClosing?.();
        await inner.close();
      },
    };
  };
  return look;
}

test('expired items are looked up once, not by each query', async () => {
  const world = await Expiring.open();
  for (const one of IDS) await world.write(one);
  await world.node.host.drain();
  const deadlines = watchDeadlines(world.node.store);
  world.clock.ms += 11_000;
  expect(await world.listed()).toEqual([]);
  expect(deadlines.read).toBe(IDS.length);
  world.clock.ms += 1;
  expect(await Promise.all([world.listed(), world.listed()])).toEqual([[], []]);
  expect(deadlines.read).toBe(IDS.length);
});

test('an item that is renewed and flushed during the deadline lookup stays visible', async () => {
  const world = await Expiring.open();
  await world.write('a');
  await world.node.host.drain();
  const deadlines = watchDeadlines(world.node.store);
  deadlines.meanwhile = async () => {
    // With the clock set back, the item has not expired, and is renewed.
    world.clock.ms -= 5_000;
    await world.write('a', 20);
    await world.node.host.drain();
  };
  world.clock.ms += 11_000;
  await world.listed();
  expect(await world.listed()).toEqual(['a']);
});

test('expired items that are flushed just before the deadline lookup ends stay hidden', async () => {
  const world = await Expiring.open();
  await world.write('a');
  await world.write('b');
  watchDeadlines(world.node.store).whileClosing = () => world.node.host.drain();
  world.clock.ms += 11_000;
  expect(await world.listed()).toEqual([]);
});

test('expired items that cannot be removed yet are reread only when that may have changed', async () => {
  const world = await Expiring.open();
  const { store, host, partition } = world.node;
  for (const one of ['a', 'b']) await world.write(one);
  await world.write('c', 20);
  await host.drain();
  world.clock.ms += 11_000;
  await world.collect(false);
  await world.collect(false);
  let looks = 0;
  const getMany = store.getMany.bind(store);
  store.getMany = (keys) => {
    looks += keys.length;
    return getMany(keys);
  };
  await world.collect(false);
  expect(looks).toBe(0);
  world.clock.ms += 10_000;
  await world.collect(false);
  expect(looks, 'only what is new').toBe(1);
  const nobody = () => false;
  for (let round = 0; round < 2; round++) await world.collect(true, nobody);
  expect(looks, 'more is stable').toBe(4);
  await world.collect(true);
  expect(looks, 'it is on this region now').toBe(7);
  expect(partition.applied.itemCount).toBe(0);
});

test('deferred expired items are collected even while others expire or are renewed', async () => {
  const world = await Expiring.open();
  const { host, partition } = world.node;
  await world.write('a');
  await world.write('b');
  await host.drain();
  world.clock.ms += 11_000;
  // An expired item is renewed, because the clock went back.
  await world.node.host.openSource(partition).then((source) => source.close());
  world.clock.ms -= 5_000;
  await world.write('b', -1);
  await host.drain();
  world.clock.ms += 5_000;
  await world.collect(false);
  await world.write('c', 1);
  await host.drain();
  world.clock.ms += 11_000;
  await world.collect(true);
  expect(IDS.filter((id) => partition.lookup(itemKey('0A', id))?.visible !== undefined)).toEqual(['b']);
});
