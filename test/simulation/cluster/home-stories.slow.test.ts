import { expect, test } from 'vitest';
import { DOCS, SimulatedCluster } from './simulated-cluster.ts';

const IDS = ['a', 'b', 'c', 'd', 'e', 'f'];
const homeIn = (region) => [{ database: 'd', container: 'c', region }];

/** Plays `story` while a client in each region draws numbers by compare-and-set. The home begins in B. */
function play(plan, story) {
  const cluster = new SimulatedCluster(1, 'Session', { shards: 2, ...plan });
  const down = new Set();
  cluster.tamper = (home, stream) => ({
    ...home,
    poll: (mayClaim) => home.poll((ms) => !down.has(stream) && mayClaim(ms)),
  });
  const nodeIn = (region) => [...cluster.running.keys()].find((name) => name[0] === region);
  const ask = async (method, path, body?) => (await cluster.manage(nodeIn('A'), method, path, body)).body;
  const setHome = (region) => ask('POST', '/homes', homeIn(region)[0]);
  const [drawn, failures] = [[], []];
  let isOver = false;
  const draw = async (region) => {
    for (; !isOver; await cluster.sleep(30)) {
      const id = cluster.random.pick(IDS);
      const key = { 'x-ms-documentdb-partitionkey': JSON.stringify([id]) };
      const { status, body } = await cluster.request(nodeIn(region), 'GET', `${DOCS}/${id}`, undefined, key);
      if (status !== 200) continue;
      const next = { id, value: body.value + 1 };
      const put = await cluster.request(nodeIn(region), 'PUT', `${DOCS}/${id}`, next, {
        ...key,
        'if-match': body._etag,
      });
      if (put.status === 200) drawn.push({ ...next, region });
      else if (put.status !== 412) failures.push(`${region} ${put.status} ${put.body?.message}`);
    }
  };
  /** Waits until each of the regions has drawn from every item again. */
  const flowsIn = (...regions) => {
    const from = drawn.length;
    const hasDrawn = (region, id) => drawn.slice(from).some((one) => one.region === region && one.id === id);
    return cluster.until(() => regions.every((region) => IDS.every((id) => hasDrawn(region, id))));
  };
  const expectExact = () => expect(new Set(drawn.map(({ id, value }) => id + value)).size).toBe(drawn.length);
  return cluster.play(async () => {
    await cluster.sleep(5_000);
    for (const id of IDS) await cluster.client('A1').upsert({ id, value: 0 });
    expect(await setHome('B')).toEqual(homeIn('B')[0]);
    const clients = ['A', 'B', 'C'].map(draw);
    await flowsIn('A', 'B', 'C');
    await story({ cluster, down, ask, setHome, flowsIn, expectExact, failures });
    isOver = true;
    await Promise.all(clients);
  });
}

test.each([1, 2])('moves, a change of role and a removal give no number twice, with %i shards', (shards) =>
  play({ shards }, async ({ ask, setHome, flowsIn, expectExact, failures }) => {
    for (const region of ['C', 'A', 'B']) {
      expect(await setHome(region)).toMatchObject({ region });
      await flowsIn('A', 'B', 'C');
    }
    expect(failures).toEqual([]);
    await ask('POST', '/regions/role', { region: 'B', role: 'read' });
    expect(await ask('GET', '/homes')).toEqual(homeIn('A'));
    await setHome('C');
    await flowsIn('A', 'C');
    expect(await ask('POST', '/regions/remove', { region: 'C' })).toMatchObject({ isDrained: true });
    await flowsIn('A');
    expect([await ask('GET', '/homes'), await ask('GET', '/failovers')]).toEqual([homeIn('A'), []]);
    expect(failures.filter((line) => line[0] === 'A')).toEqual([]);
    expectExact();
  }),
);

test('a change that needs an absent region is refused by name, and pauses no write', () =>
  play({}, async ({ cluster, ask, setHome, flowsIn, failures }) => {
    for (const name of ['C1', 'C2']) cluster.crash(name);
    await cluster.sleep(15_000);
    expect((await setHome('C')).message).toContain("'C' does not answer");
    expect(await ask('GET', '/homes')).toEqual(homeIn('B'));
    expect(await setHome(null)).toMatchObject({ region: null });
    expect((await setHome('A')).message).toContain("'C' does not answer");
    await flowsIn('A', 'B');
    expect(failures.filter((line) => line[0] !== 'C')).toEqual([]);
  }));

test.each([
  ['completes a move', [], 'C'],
  ['takes back a move to a region that is lost too', ['C1', 'C2'], 'B'],
])('the next coordinator %s', (_, lost, home) =>
  play({}, async ({ cluster, ask, setHome, flowsIn, expectExact }) => {
    const { coordinator } = cluster;
    const account = (name) => cluster.running.get(name).node.directory.state;
    void setHome('C');
    while (!account(coordinator).homeChange) await cluster.sleep(1);
    for (const name of new Set([coordinator, ...lost])) cluster.crash(name);
    await cluster.until(async () => Array.isArray(await ask('GET', '/homes')));
    await cluster.until(() => account(cluster.coordinator).homeChange === null);
    expect(await ask('GET', '/homes')).toEqual(homeIn(home));
    await flowsIn('A', 'B');
    expectExact();
  }),
);

test.each([
  ['when it is taken offline', ['/regions/offline', { region: 'B' }]],
  ['when it is removed by force', ['/regions/remove', { region: 'B', force: true }]],
])('a lost home moves by priority %s, and is reported', (_, request) =>
  play({}, async ({ cluster, ask, flowsIn, expectExact }) => {
    await ask('PATCH', '/account', { regions: ['C', 'B', 'A'] });
    cluster.isolate(['B1', 'B2']);
    await cluster.sleep(15_000);
    expect(await ask('POST', ...request)).toMatchObject({ homes: homeIn('C') });
    await flowsIn('A', 'C');
    await cluster.until(async () => (await ask('GET', '/failovers')).length > 0);
    expect(await ask('GET', '/failovers')).toMatchObject([{ region: 'B', shard: null, homes: homeIn('C') }]);
    expect(await ask('GET', '/homes')).toEqual(homeIn('C'));
    expectExact();
  }),
);

test.each([
  ['from all nodes and the directory', 1, (cluster) => cluster.isolate(['B1', 'B2'])],
  ['from all nodes and the directory', 2, (cluster) => cluster.isolate(['B1', 'B2'])],
  ['from the other regions', 2, (cluster) => cluster.cut(['B1', 'B2'], ['A1', 'A2', 'C1', 'C2'])],
])('a home that is cut %s, with %i shards, is deposed and returns', (how, shards, cut) =>
  play({ shards, automaticFailover: true }, async ({ cluster, ask, flowsIn, expectExact }) => {
    const account = () => cluster.running.get('A1').node.directory.state;
    const term = () => cluster.running.get('A1').node.directory.findContainer('d', 'c').term;
    while (how.includes('other regions') && cluster.coordinator[0] === 'B') {
      const heal = cluster.isolate([cluster.coordinator]);
      await cluster.sleep(10_000);
      heal();
      await cluster.sleep(30_000);
    }
    const heal = cut(cluster);
    const tookMs = await cluster.until(() => term().region === 'A' && term().predecessors.length === 0);
    expect(tookMs).toBeLessThan(7_000);
    await flowsIn('A', 'C');
    await cluster.sleep(15_000);
    expect(account().regions.filter(({ phase }) => phase)).toEqual([]);
    heal();
    await cluster.until(() => term().region === 'B');
    await flowsIn('A', 'B', 'C');
    expect([await ask('GET', '/homes'), await ask('GET', '/failovers')]).toEqual([homeIn('B'), []]);
    expectExact();
  }),
);

test('a home that has not heard of its deposal gets no write confirmed by the regions that have', () =>
  play({}, async ({ cluster, flowsIn, expectExact }) => {
    for (const name of ['B1', 'B2']) cluster.directory.cut.add(name);
    await cluster.sleep(10_000);
    const { directory } = cluster.running.get(cluster.coordinator).node;
    // B still reaches the other regions' shards, but no node that tells it of the account.
    const deaf = ['B1', 'B2'].map((name) => cluster.running.get(name).node.directory);
    const heal = cluster.cut(['B1', 'B2'], [cluster.coordinator]);
    await directory.execute({ kind: 'setAbsent', regions: { B: 'deposed' } });
    await flowsIn('A', 'C');
    expect(deaf.map(({ state }) => state.absent)).toEqual([undefined, undefined]);
    heal();
    cluster.directory.cut.clear();
    await flowsIn('A', 'B', 'C');
    expectExact();
  }));

test('another region stands in for a lost shard of the home, and hands it back', () =>
  play({ automaticFailover: true }, async ({ cluster, down, ask, flowsIn }) => {
    const termOf = () => cluster.running.get('A1').node.directory.findContainer('d', 'c').term;
    down.add('origin-2/shard-1');
    cluster.running.get(cluster.leader('B', 1)).node.shards.get(1).resign();
    await cluster.until(async () => (await ask('GET', '/failovers')).length > 0);
    expect(await ask('GET', '/failovers')).toMatchObject([{ region: 'B', shard: 1, homes: homeIn('A') }]);
    await flowsIn('A', 'B', 'C');
    down.clear();
    await cluster.until(() => cluster.leader('B', 1));
    await ask('POST', '/regions/online', { region: 'B', shard: 1 });
    await cluster.until(() => termOf().standIns === undefined);
    await flowsIn('A', 'B', 'C');
    expect(await ask('GET', '/homes')).toEqual(homeIn('B'));
  }));
