import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { SpanForecast } from '../../../src/api/mongo/index.ts';
import { ShardServer } from '../../../src/engine/index.ts';
import { connect, play, shardOf } from './mongo-story.ts';

const inDatabase = (at: number) => `d${at}`;
const nameIn = (at: number) => `c${at}`;
const read = (at: number) => ({ find: nameIn(at), $db: inDatabase(at) });
const add = (at: number) => ({
  update: nameIn(at),
  updates: [{ q: { _id: 1 }, u: { $inc: { n: 1 } } }],
  $db: inDatabase(at),
});
const COMMIT = { commitTransaction: 1 };
const count = async (statement, at: number, more = {}) =>
  (await statement({ ...read(at), ...more })).cursor.firstBatch[0].n;

/** Every routed call first waits for what this returns. */
let delay: ((name: string, request) => Promise<unknown> | undefined) | undefined;
const { serve } = ShardServer.prototype;
vi.spyOn(ShardServer.prototype, 'serve').mockImplementation(async function (call) {
  await delay?.(call.name, call.request);
  return serve.call(this, call);
});
afterEach(() => {
  delay = undefined;
});

/** Plays a story with one collection in each shard. */
const spread = (seed: number, shards: number, story) =>
  play(
    seed,
    'Session',
    async (cluster) => {
      await cluster.manage('B1', 'PATCH', '/account', { balancing: false });
      const client = await connect(cluster);
      const places = Array.from({ length: shards }, (_, at) => at);
      for (const at of places)
        await client.run({ insert: nameIn(at), documents: [{ _id: 1, n: 0 }], $db: inDatabase(at) });
      await cluster.sleep(1_000);
      expect(new Set(places.map((at) => shardOf(cluster, nameIn(at)))).size).toBe(shards);
      await story(cluster, client);
    },
    shards,
  );

test('a read in a second shard sees the snapshot of the first command', () =>
  spread(1, 2, async (_, { run, begin }) => {
    const statement = begin();
    expect(await count(statement, 0)).toBe(0);
    for (const at of [0, 1]) await run(add(at));
    expect([await count(statement, 1), await count(statement, 0)]).toEqual([0, 0]);
    await statement(COMMIT);
  }));

test('a transaction commits although what it read in another shard has changed', () =>
  spread(2, 2, async (_, { run, begin }) => {
    const statement = begin();
    await count(statement, 1);
    await statement(add(0));
    await run(add(1));
    await statement(COMMIT);
    expect(await count(run, 0)).toBe(1);
  }));

test('locks last while their session renews them, and end within seconds once it is silent', () =>
  spread(3, 2, async (cluster, { begin }) => {
    const { run } = await connect(cluster);
    await begin()(add(1));
    let endMs: number | undefined;
    const waiting = run(add(1)).then(() => {
      endMs = cluster.runtime.elapsedMs;
    });
    await cluster.sleep(15_000);
    expect(endMs).toBeUndefined();
    const silentMs = cluster.runtime.elapsedMs;
    delay = (name) => (name === 'renewTransaction' ? cluster.until(() => endMs !== undefined) : undefined);
    await waiting;
    expect(endMs - silentMs).toBeLessThan(7_000);
  }));

test('no snapshot has a write and lacks one that was acknowledged before it', () =>
  spread(4, 2, async (cluster, { run }) => {
    const { begin } = await connect(cluster);
    let calls = 0;
    // One of the two shards hears late of each snapshot.
    delay = (name) => (name === 'beginTransaction' && calls++ % 2 === 1 ? cluster.sleep(200) : undefined);
    let isOver = false;
    const writing = (async () => {
      while (!isOver) for (const at of [0, 1]) await run(add(at));
    })();
    const leads = new Set<number>();
    for (let round = 0; round < 10; round++) {
      const statement = begin();
      leads.add((await count(statement, 0)) - (await count(statement, 1)));
      await statement(COMMIT);
      await cluster.sleep(50);
    }
    isOver = true;
    await writing;
    expect([calls, [...leads].filter((lead) => lead !== 0 && lead !== 1)]).toEqual([20, []]);
  }));

test('beyond eight shards an unexpected second shard validates, unless the read concern is snapshot', () =>
  spread(5, 9, async (_, { run, begin }) => {
    const first = begin();
    await count(first, 0);
    await run(add(2));
    expect(await count(first, 2)).toBe(0);
    const forecast = vi.spyOn(SpanForecast.prototype, 'next').mockReturnValue(false);
    onTestFinished(() => forecast.mockRestore());
    const [skewed, exact] = [begin(), begin()];
    await count(skewed, 0);
    await count(exact, 0, { readConcern: { level: 'snapshot' } });
    for (const at of [0, 1]) await run(add(at));
    await expect(count(skewed, 1)).rejects.toMatchObject({ code: 112 });
    expect(await count(exact, 1)).toBe(0);
    await exact(COMMIT);
  }));

test('a shard without a leader delays one transaction on each node, and rejoins the snapshots', () =>
  spread(6, 2, async (cluster, { run, begin }) => {
    let hasLeader = false;
    delay = (_, { path }) => (path.database === inDatabase(1) ? cluster.until(() => hasLeader) : undefined);
    const wereSlow = [];
    for (let round = 0; round < 8; round++) {
      const [statement, startMs] = [begin(), cluster.runtime.elapsedMs];
      await statement(add(0));
      await statement(COMMIT);
      wereSlow.push(cluster.runtime.elapsedMs - startMs > 500);
    }
    expect(wereSlow.filter(Boolean)).toHaveLength(2);
    hasLeader = true;
    await cluster.sleep(1_000);
    const statement = begin();
    await count(statement, 0);
    await run(add(1));
    expect(await count(statement, 1)).toBe(0);
  }));
