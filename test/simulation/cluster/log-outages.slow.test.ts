/** What clients see while a region's log is away, or a leader is silent. */
import { describe, expect, test } from 'vitest';
import { ClusterHistory } from '../../kit/cluster-history.ts';
import { connectTo } from './mongo-story.ts';
import { DOCS, SimulatedCluster } from './simulated-cluster.ts';

const LEVELS = ['Strong', 'BoundedStaleness', 'Session', 'ConsistentPrefix', 'Eventual'];
const WORLDS = LEVELS.flatMap((level) => [1, 2].map((shards) => ({ level, shards })));
const ALONE = { regions: ['A'], nodes: ['A1', 'A2'] };
const PAIR = { regions: ['A', 'B'], nodes: ['A1', 'A2', 'B1', 'B2'] };
const IDS = ['a', 'b', 'c', 'd', 'e', 'f'];

function play({ level = 'Session', shards = 1, ...plan }, story) {
  const cluster = new SimulatedCluster(1, level, { shards, ...plan });
  return cluster.play(async () => {
    await cluster.until(() => shards === 1 || cluster.isSettled());
    await cluster.sleep(3_000);
    for (const id of IDS) expect(await cluster.client('A1').upsert({ id, value: 0 })).toBe(201);
    await story(cluster);
  });
}

const keyed = (id) => ({ 'x-ms-documentdb-partitionkey': JSON.stringify([id]) });
const read = (cluster, node, id, more = {}) =>
  cluster.request(node, 'GET', `${DOCS}/${id}`, undefined, { ...keyed(id), ...more });
const put = (cluster, node, id, value, more = {}) =>
  cluster.request(node, 'PUT', `${DOCS}/${id}`, { id, value }, { ...keyed(id), ...more });
const at = (level, token?) => ({ 'x-ms-consistency-level': level, 'x-ms-session-token': token });
const tokenOf = ({ headers }) => headers[headers.indexOf('x-ms-session-token') + 1];
const nodeOf = (cluster, name) => cluster.running.get(name).node;
const termsOf = (engine) => [...engine.streams.values()].map(({ head }) => head.term);
const otherOf = (name) => `${name[0]}${name[1] === '1' ? 2 : 1}`;
const addOne = (txnNumber, id = 1) => ({
  ...{ update: 'm', updates: [{ q: { _id: 1 }, u: { $inc: { n: 1 } } }] },
  ...{ lsid: { id }, txnNumber },
});

async function timed(cluster, work) {
  const startMs = cluster.runtime.elapsedMs;
  return { ...(await work), ms: cluster.runtime.elapsedMs - startMs };
}

/** Repeats `step` at each node until `work` ends. */
async function during(cluster, nodes, step, work) {
  let isOver = false;
  const clients = nodes.map(async (node) => {
    const steps = [];
    for (; !isOver; await cluster.sleep(cluster.random.between(50, 300))) steps.push(step(node));
    await Promise.all(steps);
  });
  await work();
  isOver = true;
  await Promise.all(clients);
}

describe.each(WORLDS)('at $level with $shards shards', (world) => {
  const { level } = world;
  const isWeak = level === 'ConsistentPrefix' || level === 'Eventual';

  test('a switchover keeps terms and connections, and fails no request', () =>
    play({ ...world, ...PAIR }, async (cluster) => {
      const history = new ClusterHistory(() => cluster.runtime.elapsedMs);
      cluster.clientTimeoutMs = 12_000;
      const terms = termsOf(cluster.logs.A);
      const targets = () => cluster.nodes.map((name) => nodeOf(cluster, name).router.apis());
      const before = targets();
      const step = (node) =>
        history.step(
          cluster.client(node),
          node[0],
          level === 'Strong' ? 'all' : node[0],
          cluster.random.next(),
        );
      await during(cluster, cluster.nodes, step, async () => {
        for (const [ms, kind] of [
          [3_200, { undoes: true }],
          [3_200, { undoes: false }],
          [7_000, { isPlanned: true }],
        ]) {
          await cluster.sleep(3_000);
          await cluster.logs.A.switchOver(ms, kind);
        }
        await cluster.sleep(3_000);
        await cluster.logs.B.switchOver(7_000, { isPlanned: true });
        await cluster.sleep(3_000);
      });
      // At Strong, only region A takes writes.
      const answers = [200, 201, 404, ...(level === 'Strong' ? [403] : [])];
      expect([...history.statuses].filter((status) => !answers.includes(status))).toEqual([]);
      expect(termsOf(cluster.logs.A)).toEqual(terms);
      expect(targets().map((target, index) => target === before[index])).not.toContain(false);
      await cluster.sleep(3_000);
      history.check(await Promise.all(cluster.nodes.map((node) => cluster.items(node))));
    }));

  test('a deposed leader answers only the reads that may be stale', () =>
    play({ ...world, ...ALONE }, async (cluster) => {
      const old = cluster.leader('A');
      const tokens = await Promise.all(IDS.map(async (id) => tokenOf(await read(cluster, old, id))));
      cluster.cut([old], [otherOf(old)]);
      cluster.logs.A.cut.add(old);
      if (cluster.coordinator === old) cluster.directory.cut.add(old);
      const served = [];
      for (const [index, id] of IDS.entries()) {
        await cluster.until(async () => (await put(cluster, otherOf(old), id, 1)).status === 200);
        const token = tokenOf(await read(cluster, otherOf(old), id));
        const weak = LEVELS.slice(Math.max(3, LEVELS.indexOf(level))).map((one) => at(one));
        const mayBeStale = isWeak ? [{}, ...weak] : [at('Session', tokens[index]), ...weak];
        const mustBeFresh = isWeak ? [] : [{}, at(level, token), at('Session'), at('Session', token)];
        const ask = (all) =>
          Promise.all(all.map(async (more) => (await read(cluster, old, id, more)).status));
        const [stale, fresh] = await Promise.all([ask(mayBeStale), ask(mustBeFresh)]);
        expect(fresh).toEqual(mustBeFresh.map(() => 503));
        served.push(stale.every((status) => status === 200));
      }
      expect(served).toContain(true);
    }));

  test('without another region, stale reads outlast a lost primary, and held writes have no effect', () =>
    play({ ...world, ...ALONE }, async (cluster) => {
      const token = tokenOf(await read(cluster, 'A1', 'a'));
      const terms = termsOf(cluster.logs.A);
      const outage = cluster.logs.A.switchOver(22_000, { undoes: true });
      await cluster.sleep(1_000);
      const step = async (node) => {
        const more = isWeak ? {} : cluster.random.pick([at('Session', token), at('Eventual')]);
        const { status, ms } = await timed(cluster, read(cluster, node, 'a', more));
        expect([status, ms < 100, nodeOf(cluster, node).isReady]).toEqual([200, true, true]);
        expect((await put(cluster, node, 'b', 1)).status).toBe(503);
      };
      await during(cluster, cluster.nodes, step, async () => {
        await cluster.sleep(8_000);
        const listed = await cluster.request('A1', 'GET', DOCS, undefined, at('Eventual'));
        expect(listed.status).toBe(200);
        await cluster.sleep(7_000);
      });
      await outage;
      expect((await read(cluster, 'A2', 'b')).body.value).toBe(0);
      expect(termsOf(cluster.logs.A)).toEqual(terms);
    }));

  test('a MongoDB write that two nodes get for one session applies once', () =>
    play({ ...world, ...ALONE }, async (cluster) => {
      const old = cluster.leader('A');
      const first = await connectTo(cluster, old);
      await first.run({ insert: 'm', documents: [{ _id: 1, n: 0 }] });
      const heal = cluster.cut([old], [otherOf(old)]);
      cluster.logs.A.cut.add(old);
      if (cluster.coordinator === old) cluster.directory.cut.add(old);
      const sent = first.run(addOne(1)).catch(() => undefined);
      await cluster.until(async () => (await put(cluster, otherOf(old), 'a', 1)).status === 200);
      await cluster.until(() => cluster.leader('A') === otherOf(old));
      const second = await connectTo(cluster, otherOf(old));
      await cluster.until(() =>
        second.run(addOne(1)).then(
          ({ n }) => n === 1,
          () => false,
        ),
      );
      const again = first.run(addOne(1)).catch(() => undefined);
      await cluster.sleep(500);
      heal();
      cluster.logs.A.cut.clear();
      await Promise.race([Promise.all([sent, again]), cluster.sleep(10_000)]);
      await cluster.sleep(10_000);
      expect(await (await connectTo(cluster, otherOf(old))).find('m')).toEqual([{ _id: 1, n: 1 }]);
    }));

  test('requests at a frozen leader go on as soon as it has a successor', () =>
    play({ ...world, ...ALONE }, async (cluster) => {
      const old = cluster.leader('A');
      cluster.running.get(old).machine.pause();
      const reads = Promise.all(IDS.map((id) => timed(cluster, read(cluster, otherOf(old), id))));
      const takeoverMs = await cluster.until(() => nodeOf(cluster, otherOf(old)).shards.get(0).leased);
      for (const { status, ms } of await reads) {
        expect(status).toBe(200);
        if (level !== 'Strong') expect(ms).toBeLessThan(takeoverMs + 400);
      }
    }));
});

describe.each(WORLDS.filter(({ level }) => level !== 'Strong'))(
  '$level, $shards shards, write regions',
  (world) => {
    test('writes go around a lost primary, and none is lost or doubled', () =>
      play(world, async (cluster) => {
        const sent = new Map();
        const step = async (node) => {
          const id = `n${sent.size}`;
          sent.set(id, undefined);
          const { status } = await cluster.request(node, 'POST', DOCS, { id }, keyed(id));
          sent.set(id, { status, endMs: cluster.runtime.elapsedMs });
        };
        await during(cluster, ['A1', 'A2'], step, async () => {
          await cluster.sleep(1_000);
          const outage = cluster.logs.A.switchOver(22_000, { undoes: true });
          await cluster.sleep(6_000);
          expect([nodeOf(cluster, 'A1').isReady, nodeOf(cluster, 'A1').probeWritable()]).toEqual([
            true,
            false,
          ]);
          await outage;
          await cluster.until(async () => !(await read(cluster, 'A1', 'a')).isPassedOn);
        });
        const ends = [...sent.values()].flatMap(({ status, endMs }) => (status === 201 ? endMs : []));
        ends.sort((a, b) => a - b);
        expect(Math.max(...ends.slice(1).map((endMs, index) => endMs - ends[index]))).toBeLessThan(5_000);
        await cluster.sleep(5_000);
        const stored = new Set((await cluster.items('A1')).map(({ id }) => id));
        for (const [id, { status }] of sent)
          if (status !== 408) expect([id, status]).toEqual([id, stored.has(id) ? 201 : 503]);
        expect((await cluster.request('A1', 'GET', '/dbs/d/colls/c/conflicts')).body.Conflicts).toEqual([]);
      }));

    test.each([PAIR, {}])('decided writes stay in one order while their decider lacks its log', (regions) =>
      play({ ...world, ...regions }, async (cluster) => {
        const drawn = [];
        const draw = async (node) => {
          const { status, body } = await read(cluster, node, 'a', at('Eventual'));
          if (status !== 200) return;
          const value = body.value + 1;
          if ((await put(cluster, node, 'a', value, { 'if-match': body._etag })).status === 200)
            drawn.push(value);
        };
        const flows = (count = drawn.length) => cluster.until(() => drawn.length > count + 5);
        await during(cluster, ['A1', 'A2', 'B1'], draw, async () => {
          await flows();
          const outage = cluster.logs.A.switchOver(25_000, { undoes: false });
          await cluster.sleep(15_000);
          const count = drawn.length;
          await outage;
          // Only a majority of three regions can take over. At BoundedStaleness its writes may be throttled.
          if (world.level !== 'BoundedStaleness') expect(drawn.length > count).toBe(regions !== PAIR);
          await flows();
        });
        expect(new Set(drawn).size).toBe(drawn.length);
      }),
    );

    test('a MongoDB write that waits for the log, and is retried in another region, applies once', () =>
      play({ ...world, ...PAIR }, async (cluster) => {
        const first = await connectTo(cluster, 'A1');
        await first.run({ insert: 'm', documents: [{ _id: 1, n: 0 }] });
        await cluster.sleep(1_000);
        const outage = cluster.logs.A.switchOver(20_000, { undoes: true });
        void first.run(addOne(1)).catch(() => undefined);
        await cluster.sleep(5_500);
        const passed = await connectTo(cluster, 'A1');
        await cluster.until(() =>
          passed.run(addOne(1)).then(
            ({ n }) => n === 1,
            () => false,
          ),
        );
        await outage;
        await cluster.sleep(15_000);
        for (const node of ['A1', 'B1'])
          expect(await (await connectTo(cluster, node)).find('m')).toEqual([{ _id: 1, n: 1 }]);
      }));
  },
);

test.each(LEVELS)('at %s, a sole write region without its log soon refuses at once', (level) =>
  play({ level, ...PAIR, multipleWriteRegions: false }, async (cluster) => {
    const outage = cluster.logs.A.switchOver(10_000, { undoes: true });
    expect(await cluster.until(() => !nodeOf(cluster, 'A1').isReady)).toBeLessThan(4_600);
    const { status, ms } = await timed(cluster, put(cluster, 'A1', 'a', 1));
    expect([status, ms < 100]).toEqual([503, true]);
    await outage;
    expect(await cluster.until(async () => (await put(cluster, 'A1', 'a', 1)).status === 200)).toBeLessThan(
      2_000,
    );
  }),
);

test.each([1, 2])('a long switchover fails no decided write and no MongoDB command (shards: %i)', (shards) =>
  play({ shards }, async (cluster) => {
    await (await connectTo(cluster, 'A1')).run({ insert: 'm', documents: [{ _id: 1, n: 0 }] });
    await cluster.sleep(1_000);
    let count = 0;
    const step = async (node) => {
      const { run } = await connectTo(cluster, node);
      await run({ find: 'm', filter: { n: { $gte: 0 } } });
      const updates = [{ q: { _id: 1, n: { $gte: 0 } }, u: { $inc: { n: 1 } } }];
      expect(await run({ update: 'm', updates })).toEqual(expect.objectContaining({ n: 1 }));
      count++;
      expect((await put(cluster, node, 'a', 1, { 'if-match': '"old"' })).status).toBe(412);
    };
    await during(cluster, ['A1', 'A2', 'B1'], step, async () => {
      await cluster.sleep(1_000);
      await cluster.logs.A.switchOver(7_000, { isPlanned: true });
    });
    await cluster.sleep(1_000);
    expect(await (await connectTo(cluster, 'C1')).find('m')).toEqual([{ _id: 1, n: count }]);
  }),
);

// Each node leads one shard and follows the other. `stillMs` lets both see the last head of each log. The
// slow node's calls do not fail. It reaches the next primary just before the other node, or long after it.
const SLOW_CONNECTS = [
  { stillMs: 700, connectMs: 3_300 },
  { stillMs: 0, connectMs: 7_000 },
].flatMap((times) => ['A1', 'A2'].map((slow) => ({ slow, ...times })));

test.each(SLOW_CONNECTS)(
  'a switchover keeps terms and connections although $slow needs $connectMs ms to connect',
  ({ slow, stillMs, connectMs }) =>
    play({ ...PAIR, shards: 2 }, async (cluster) => {
      const [log, terms] = [cluster.logs.A, termsOf(cluster.logs.A)];
      const apisAt = (node) => nodeOf(cluster, node).router.apis();
      const before = { A1: apisAt('A1'), A2: apisAt('A2') };
      const moved = new Set();
      const step = (node) => apisAt(node) === before[node] || moved.add(node);
      await during(cluster, ['A1', 'A2'], step, async () => {
        log.loseQuorum();
        await cluster.sleep(stillMs);
        log.connecting.set(slow, cluster.sleep(connectMs));
        await log.switchOver(3_200, { isPlanned: true });
        log.connecting.set(otherOf(slow), cluster.sleep(500));
        await cluster.sleep(7_000);
      });
      expect({ terms: termsOf(log), moved: [...moved] }).toEqual({ terms, moved: [] });
    }),
);

test('a leader that cannot reach the next primary gives up its shard', () =>
  play(ALONE, async (cluster) => {
    const old = cluster.leader('A');
    await cluster.logs.A.switchOver(3_200, { isPlanned: true });
    cluster.logs.A.cut.add(old);
    expect(await cluster.until(() => cluster.leader('A') === otherOf(old))).toBeLessThan(6_000);
  }));

test('a leader that dies in a switchover has a successor within a lease', () =>
  play(ALONE, async (cluster) => {
    const old = cluster.leader('A');
    await cluster.logs.A.switchOver(3_200, { isPlanned: true });
    cluster.crash(old);
    expect(await cluster.until(() => cluster.leader('A') === otherOf(old))).toBeLessThan(2_000);
  }));

test('clients leave a region whose planned switchover does not end', () =>
  play(PAIR, async (cluster) => {
    void cluster.logs.A.switchOver(30_000, { isPlanned: true });
    const ms = await cluster.until(async () => (await put(cluster, 'A1', 'a', 1)).status === 200);
    expect(ms).toBeLessThan(13_000);
  }));

test('at Strong, a write region without its log leaves the quorum set as it is', () =>
  play({ level: 'Strong' }, async (cluster) => {
    const { quorum } = nodeOf(cluster, 'B1').account;
    void cluster.logs.A.switchOver(20_000, {});
    await cluster.sleep(15_000);
    expect(nodeOf(cluster, 'B1').account.quorum).toEqual(quorum);
  }));

test('regions that share a database keep their clients through its outage', () =>
  play(PAIR, async (cluster) => {
    const before = nodeOf(cluster, 'A1').router.apis();
    const outages = ['A', 'B'].map((region) => cluster.logs[region].switchOver(10_000, { undoes: true }));
    const step = () => expect(nodeOf(cluster, 'A1').router.apis() === before).toBe(true);
    await during(cluster, ['A1'], step, () => Promise.all(outages).then(() => cluster.sleep(3_000)));
  }));

test('a leader without its log stops serving an account that has changed', () =>
  play(ALONE, async (cluster) => {
    void cluster.logs.A.switchOver(30_000, { undoes: true });
    await cluster.sleep(5_000);
    void cluster.request('A1', 'DELETE', '/dbs/d/colls/c');
    await cluster.sleep(1_000);
    expect((await read(cluster, 'A1', 'a', at('Eventual'))).status).toBe(503);
  }));

test('a node stops soon although its log is away', () =>
  play(ALONE, async (cluster) => {
    const { host } = cluster.running.get(cluster.leader('A'));
    void cluster.logs.A.switchOver(50_000, { undoes: true });
    await cluster.sleep(1_000);
    expect((await timed(cluster, host.close())).ms).toBeLessThan(10_000);
  }));

test('requests and new connections wait for the next leader', () =>
  play(ALONE, async (cluster) => {
    const other = otherOf(cluster.leader('A'));
    cluster.crash(cluster.leader('A'));
    await cluster.sleep(1_000);
    expect([cluster.leader('A'), nodeOf(cluster, other).isReady]).toEqual([undefined, true]);
    const [{ status }, client] = await Promise.all([put(cluster, other, 'a', 1), connectTo(cluster, other)]);
    expect([status, await client.find('m')]).toEqual([200, []]);
  }));

test('a node that was silent gets its shard back only after 30 s', () =>
  play({ ...ALONE, shards: 2 }, async (cluster) => {
    const sick = cluster.leader('A');
    const { machine } = cluster.running.get(sick);
    machine.pause();
    await cluster.until(() => cluster.leader('A') === otherOf(sick));
    machine.resume();
    const backMs = await cluster.until(() => cluster.leader('A') === sick);
    expect([backMs > 29_000, backMs < 35_000]).toEqual([true, true]);
  }));
