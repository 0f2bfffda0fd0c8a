// Commits across shards, as other regions receive them and as failovers meet them.
import { expect, test } from 'vitest';
import { shardFor } from '../../../src/engine/index.ts';
import { add, COMMIT, intercept, NEAREST, NEVER, playTransfers } from './cross-shard-story.ts';
import { containerOf } from './growth-kit.ts';
import { connectTo } from './mongo-story.ts';
import { outcomeOf } from './spanning-story.ts';

const TWO_REGIONS = { regions: ['A', 'B'], nodes: ['A1', 'A2', 'B1', 'B2'] };
const ONE_WRITER = { ...TWO_REGIONS, multipleWriteRegions: false };

const order = async (cluster, action, body) =>
  expect((await cluster.manage('A1', 'POST', `/regions/${action}`, body)).status).toBeLessThan(300);
const cutShard = (cluster, shard) => cluster.cut([cluster.leader('A', shard)], [cluster.leader('B', shard)]);

/** Shard 1 prepares, but learns the outcome neither from the coordinator nor from shard 0. */
const keepInDoubt = (region = undefined) =>
  intercept((call, send) => {
    if (call.region !== (region ?? call.region)) return send();
    if (call.name === 'finishTransaction' && call.shard === 1 && !call.request.isTentative) return NEVER;
    return call.name === 'parts' && call.rest[0].kind === 'vote' ? Promise.resolve('unreached') : send();
  });

test('a region that gets only one shard of a commit shows none of it', () =>
  playTransfers(ONE_WRITER, async ({ cluster, stage, balances }) => {
    const heal = cutShard(cluster, 1);
    for (const _ of [1, 2]) await (await stage())(COMMIT);
    await cluster.sleep(8_000);
    expect(await balances('B1')).toEqual([100, 100]);
    heal();
    await cluster.sleep(5_000);
    expect(await balances('B1')).toEqual([80, 120]);
  }));

test('a range that lacks its part, as after a seed of the other, does not serve until the part arrives', () =>
  playTransfers(ONE_WRITER, async ({ cluster, keys, stage, balances }) => {
    const heal = cutShard(cluster, 1);
    intercept((call, send) => (call.rest[0]?.kind === 'held' ? Promise.resolve({ result: 'yes' }) : send()));
    await (await stage())(COMMIT);
    await cluster.sleep(2_000);
    const { find } = await connectTo(cluster, 'B1');
    const read = (k) => find('s', { filter: { k }, ...NEAREST });
    expect(await read(keys[0])).toMatchObject([{ n: 90 }]);
    await expect(read(keys[1])).rejects.toMatchObject({
      errmsg: expect.stringContaining('waits for the rest'),
    });
    heal();
    await cluster.sleep(5_000);
    expect(await balances('B1')).toEqual([90, 110]);
  }));

// A collection keeps its log for change streams, so this story writes to a container that is trimmed.
test('a new region is seeded with whole commits while they go on', () =>
  playTransfers({ ...ONE_WRITER, regions: ['A'], nodes: ['A1', 'A2'] }, async ({ cluster, partsIn }) => {
    const path = { database: 'd', container: 'c' };
    const ids = [0, 1].map((shard) =>
      [...'abcdefghij'].find((id) => shardFor(containerOf(cluster), { partitionKey: [id] }) === shard),
    );
    const [first, ...others] = ids.map((id) => ({ path, partitionKey: [id] }));
    let [commits, isOver] = [0, false];
    const write = (part, at) => {
      const item = { id: ids[at], value: commits + 1, pad: 'x'.repeat(1_000) };
      part.write(item.id, { kind: 'put', body: Buffer.from(JSON.stringify(item)) });
    };
    const writing = (async () => {
      const { items } = cluster.engine('A1');
      for (; !isOver; commits++)
        await items.transactMany({ ...first, others }, (parts) => parts.forEach(write));
    })();
    const isTrimmed = (region) =>
      [0, 1].every((shard) => partsIn(region, shard).some(({ history }) => history.log.head() > 1));
    await cluster.until(() => isTrimmed('A'));
    for (const name of ['B1', 'B2']) {
      cluster.nodes.push(name);
      await cluster.start(name);
    }
    await cluster.sleep(5_000);
    await order(cluster, 'add', { region: 'B' });
    await cluster.until(() => cluster.running.get('B1').node.isReady);
    expect(isTrimmed('B')).toBe(true);
    const valuesInB = () => Promise.all(ids.map(async (id) => (await cluster.client('B1').read(id)).value));

    const heal = cutShard(cluster, 1);
    await cluster.sleep(2_000);
    const [one, other] = await valuesInB();
    expect([one > 0, other]).toEqual([true, one]);
    isOver = true;
    await writing;
    heal();
    await cluster.sleep(5_000);
    expect(await valuesInB()).toEqual([commits, commits]);
  }));

test("another region's update of a prepared document merges with the commit", () =>
  playTransfers(TWO_REGIONS, async ({ cluster, keys, stage, balances }) => {
    const statement = await stage();
    const cure = keepInDoubt();
    void statement(COMMIT).catch(() => undefined);
    await cluster.sleep(300);
    await (await connectTo(cluster, 'B1')).run(add(keys[1], 5));
    await cluster.sleep(2_000);
    cure();
    await cluster.sleep(3_000);
    for (const node of ['A1', 'B1']) expect(await balances(node)).toEqual([90, 115]);
  }));

test('a prepared part commits although another region has taken its unique value, and the regions agree', () =>
  playTransfers(TWO_REGIONS, async ({ cluster, run, keys: [, k], stage, balances }) => {
    await run({ createIndexes: 's', indexes: [{ key: { k: 1, mail: 1 }, name: 'mail', unique: true }] });
    const merging = await cluster.manage('A1', 'POST', '/homes', { database: 'mongo', merge: true });
    expect(merging.status).toBe(200);
    await cluster.sleep(1_000);
    const statement = await stage();
    await statement({ insert: 's', documents: [{ _id: 'of A', k, mail: 'x' }] });
    const cure = keepInDoubt();
    void statement(COMMIT).catch(() => undefined);
    await cluster.sleep(300);
    await (await connectTo(cluster, 'B1')).run({ insert: 's', documents: [{ _id: 'of B', k, mail: 'x' }] });
    await cluster.sleep(2_000);
    cure();
    await cluster.sleep(3_000);
    for (const node of ['A1', 'B1']) {
      expect(await balances(node)).toEqual([90, 110]);
      const { find } = await connectTo(cluster, node);
      expect(await find('s', { filter: { mail: 'x' } })).toMatchObject([{ _id: 'of B' }]);
    }
  }));

test('shards with different write regions refuse a transaction with a transient error', () =>
  playTransfers(ONE_WRITER, async ({ cluster, stage, balances }) => {
    await order(cluster, 'failover', { region: 'B', shard: 1 });
    await cluster.sleep(1_000);
    await expect(stage()).rejects.toMatchObject({
      errmsg: expect.stringContaining('different write regions'),
      errorLabels: ['TransientTransactionError'],
    });
    await order(cluster, 'failover', { region: 'A', shard: 1 });
    await cluster.sleep(1_000);
    await (await stage())(COMMIT);
    expect(await balances()).toEqual([90, 110]);
  }));

test('a planned failover waits for a prepared part', () =>
  playTransfers(ONE_WRITER, async ({ cluster, stage, balances }) => {
    const statement = await stage();
    const cure = keepInDoubt();
    void statement(COMMIT).catch(() => undefined);
    await cluster.sleep(300);
    const failingOver = order(cluster, 'failover', { region: 'B', shard: 1 });
    await cluster.sleep(2_000);
    cure();
    await failingOver;
    expect(await balances('B1')).toEqual([90, 110]);
  }));

test.each([{ shard: 1 }, {}])(
  'at Strong, the next write region finishes a prepared part (offline: %j)',
  (part) =>
    playTransfers(
      ONE_WRITER,
      async ({ cluster, stage, snapshot, preparedIn }) => {
        const statement = await stage();
        const cure = keepInDoubt();
        const committing = outcomeOf(statement(COMMIT));
        await cluster.sleep(600);
        await order(cluster, 'offline', { region: 'A', ...part });
        await committing;
        cure();
        await cluster.sleep(8_000);
        expect(await snapshot('B1')).toEqual([90, 110]);
        await order(cluster, 'online', { region: 'A', ...part });
        await cluster.sleep(3_000);
        for (const node of ['A1', 'B1']) expect(await snapshot(node)).toEqual([90, 110]);
        expect([0, 1].flatMap((shard) => ['A', 'B'].flatMap((region) => preparedIn(region, shard)))).toEqual(
          [],
        );
      },
      { level: 'Strong' },
    ),
);

test('below Strong, a part that a forced failover loses is reported, and follows when its shard returns', () =>
  playTransfers(ONE_WRITER, async ({ cluster, stage, balances, partsIn }) => {
    const heal = cutShard(cluster, 1);
    await (await stage())(COMMIT);
    await order(cluster, 'offline', { region: 'A', shard: 1 });
    await cluster.sleep(10_000);
    expect(await balances('B1')).toEqual([90, 100]);
    expect(cluster.lines.join('\n')).toContain('without a part that a forced failover has lost');
    expect(partsIn('B', 0)[0].items.losses.counts.failover).toBe(1);
    heal();
    await order(cluster, 'online', { region: 'A', shard: 1 });
    await cluster.until(async () => (await balances('B1'))[1] === 110);
    expect(await balances()).toEqual([90, 110]);
  }));

test.each(['has committed in both shards', 'is in doubt in one shard'])(
  'a transaction of a deposed home that %s is cancelled whole',
  (state) =>
    playTransfers({}, async ({ cluster, stage, balances, preparedIn }) => {
      const setHome = (region, more = {}) =>
        cluster.manage('B1', 'POST', '/homes', { database: 'mongo', region, ...more });
      expect((await setHome('A')).status).toBe(200);
      const statement = await stage();
      const learn = state.includes('doubt') ? keepInDoubt('A') : () => undefined;
      const heal = cluster.isolate(['A1', 'A2']);
      await expect(statement(COMMIT)).rejects.toThrow();
      await cluster.sleep(15_000);
      await (await stage((await connectTo(cluster, 'B1')).run))(COMMIT);
      learn();
      heal();
      await cluster.sleep(30_000);
      for (const node of ['A1', 'B1', 'C1']) expect(await balances(node)).toEqual([90, 110]);
      expect([0, 1].flatMap((shard) => preparedIn('A', shard))).toEqual([]);
    }),
);

test.each([2, 15, 25, 40, 70, 'in doubt'])(
  'a repeated commit tells the outcome of one whose decider is lost (after %s ms)',
  (moment) =>
    playTransfers({}, async ({ cluster, run, stage, balances }) => {
      const session = { lsid: { id: 'moving' }, txnNumber: 1, autocommit: false };
      const statement = await stage(run, session);
      const learn = moment === 'in doubt' ? keepInDoubt('A') : () => undefined;
      void statement(COMMIT).catch(() => undefined);
      await cluster.sleep(moment === 'in doubt' ? 500 : moment);
      const heal = cluster.isolate(['A1', 'A2']);
      const successor = await connectTo(cluster, 'C1');
      const repeated = { ...COMMIT, ...session, writeConcern: { w: 'majority' }, $db: 'admin' };
      let outcome = 'HostUnreachable';
      for (let attempts = 0; attempts < 4 && outcome === 'HostUnreachable'; attempts++)
        outcome = await successor.run(repeated).then(
          () => 'ok',
          ({ codeName }) => codeName,
        );
      learn();
      heal();
      await cluster.sleep(30_000);
      const expected = { ok: [90, 110], NoSuchTransaction: [100, 100] }[outcome];
      for (const node of ['A1', 'B1', 'C1']) expect(await balances(node), outcome).toEqual(expected);
    }),
);
