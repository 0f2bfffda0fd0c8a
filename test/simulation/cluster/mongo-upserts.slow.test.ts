// Concurrent upserts by a key without a unique index insert it once, on whichever nodes they run.
import { expect, test } from 'vitest';
import { placement } from './growth-kit.ts';
import { connectTo } from './mongo-story.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

const NODES = ['A1', 'A2', 'A3'];
const KEYS = Array.from({ length: 20 }, (_, k) => k);
const upsertOf = (k) => ({ q: { k }, u: { $inc: { n: 1 }, $setOnInsert: { g: k } }, upsert: true });

const SENDERS = {
  ordered: ({ run }, update) => run({ update, updates: KEYS.map(upsertOf) }),
  unordered: ({ run }, update) => run({ update, updates: KEYS.map(upsertOf), ordered: false }),
  async single({ run }, update) {
    for (const k of KEYS) await run({ update, updates: [upsertOf(k)] });
  },
};

function play(story) {
  const cluster = new SimulatedCluster(1, 'Session', { shards: 3, regions: ['A'], nodes: NODES });
  return cluster.play(async () => {
    await cluster.until(() => cluster.isSettled());
    await cluster.manage('A1', 'PATCH', '/account', { balancing: false });
    await story(cluster, await Promise.all(NODES.map((node) => connectTo(cluster, node))));
  });
}

test.each([false, true])('upserts on three nodes insert each key once (sharded: %s)', (isSharded) =>
  play(async (_, clients) => {
    const kinds = Object.keys(SENDERS);
    for (const mix of [...kinds.map((kind) => NODES.map(() => kind)), kinds]) {
      const name = mix.join('-');
      const sharded = { customAction: 'CreateCollection', collection: name, shardKey: 'g' };
      await clients[0].run(isSharded ? { ...sharded, offerThroughput: 30_000 } : { create: name });
      await clients[0].run({ createIndexes: name, indexes: [{ name: 'k', key: { k: 1 } }] });
      await Promise.all(mix.map((kind, at) => SENDERS[kind](clients[at], name)));
      const stored = await clients[0].find(name, { sort: { k: 1 } });
      expect(stored.map(({ k, n }) => [name, k, n])).toEqual(KEYS.map((k) => [name, k, NODES.length]));
    }
  }),
);

test('a turn that its holder never ends expires', () =>
  play(async (cluster, clients) => {
    await clients[0].run({ create: 'c' });
    const far = NODES.findIndex((node) => node !== cluster.leader('A', placement(cluster, 'c')[0]));
    const { peers } = cluster.running.get(NODES[far]).node;
    const call = peers.call.bind(peers);
    let lostCount = 0;
    peers.call = async (to, kind, argument, timeoutMs) => {
      if (argument?.rest?.[1]?.message?.message?.kind !== 'endTurn')
        return call(to, kind, argument, timeoutMs);
      lostCount++;
      return new Promise(() => {});
    };
    const upsert = { update: 'c', updates: [upsertOf(1)] };
    await clients[far].run(upsert);
    await clients[far].run({ delete: 'c', deletes: [{ q: {}, limit: 0 }] });
    expect(lostCount).toBe(1);
    expect(await clients[(far + 1) % NODES.length].run(upsert)).toMatchObject({ n: 1, nModified: 0 });
  }));
