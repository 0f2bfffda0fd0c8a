import { expect, test } from 'vitest';
import { accountResourceId } from '../../../src/api/protocol/index.ts';
import { locations, NAMES, provide } from './service-kit.ts';
import { SimulatedCluster } from './simulated-cluster.ts';
import { countTraffic } from './traffic-kit.ts';

const NODES = ['A1', 'A2', 'A3', 'A4', 'A5', 'B1', 'B2'];
const IDS = Array.from({ length: 24 }, (_, index) => `item-${index}`);

/** Each node of A leads one shard. Every story ends with a registrar a region, and with all nodes known. */
function story(name: string, plan: object, play: (cluster: SimulatedCluster) => Promise<void>) {
  test(name, () => {
    const cluster = new SimulatedCluster(1, 'Session', {
      nodes: NODES,
      regions: ['A', 'B'],
      shards: 5,
      ...plan,
    });
    const isCalm = () => cluster.isSettled() && cluster.hasMembersInStep();
    return cluster.play(async () => {
      await cluster.until(isCalm);
      await cluster.sleep(2_000);
      await play(cluster);
      await cluster.until(isCalm);
    });
  });
}

const inA = ({ running }: SimulatedCluster, ...but: string[]) =>
  [...running.keys()].filter((name) => name[0] === 'A' && !but.includes(name));
const membersAt = (cluster: SimulatedCluster, name: string) => cluster.running.get(name).node.members;
const shardOf = (cluster: SimulatedCluster, name: string) => membersAt(cluster, name).own().leads[0].shard;

/** The milliseconds until all of `names` know a leader other than `former` for each of A's shards. */
function takeover(cluster: SimulatedCluster, names: string[], former: string[]): Promise<number> {
  const knows = (name) =>
    [0, 1, 2, 3, 4].every((shard) => {
      const leader = membersAt(cluster, name).leaderOf(1, shard)?.address.split(':')[0];
      return leader !== undefined && !former.includes(leader);
    });
  return cluster.until(() => names.every(knows));
}

async function writeAll(cluster: SimulatedCluster, name: string): Promise<void> {
  const statuses = await Promise.all(IDS.map((id) => cluster.client(name).upsert({ id })));
  expect(statuses.filter((status) => status !== 200 && status !== 201)).toEqual([]);
}

const others = (...but: string[]) => NODES.filter((name) => !but.includes(name));

story('a registrar that dies is replaced at once, and does not return to the job', {}, async (cluster) => {
  const [registrar] = cluster.registrars('A');
  cluster.crash(registrar);
  expect(await cluster.until(() => cluster.hasMembersInStep())).toBeLessThan(500);
  const successors = cluster.registrars('A');
  expect(await takeover(cluster, others(registrar), [registrar])).toBeLessThan(3_000);
  await cluster.start(registrar);
  await cluster.sleep(5_000);
  expect(cluster.registrars('A')).toEqual(successors);
});

story('a registrar that hangs does not delay the takeover of its shard', {}, async (cluster) => {
  const [registrar] = cluster.registrars('A');
  const { machine } = cluster.running.get(registrar);
  machine.pause();
  expect(await takeover(cluster, others(registrar), [registrar])).toBeLessThan(3_200);
  await writeAll(cluster, inA(cluster, registrar)[0]);
  const isDropped = (name) => !membersAt(cluster, name).isLive(`${registrar}:1`);
  await cluster.until(() => others(registrar).every(isDropped));
  machine.resume();
  // Its list is stale now, and must not bring back the leaders that it names.
  for (let look = 0; look < 100; look++) {
    await cluster.sleep(5);
    expect(await takeover(cluster, others(registrar), [registrar])).toBe(0);
  }
});

story('a new leader tells all nodes itself if the registrar has just begun to hang', {}, async (cluster) => {
  const [registrar] = cluster.registrars('A');
  const { machine } = cluster.running.get(registrar);
  const sharesNone = (name) => !cluster.running.get(registrar).node.shards.has(shardOf(cluster, name));
  const leader = inA(cluster, registrar).find(sharesNone);
  const shard = shardOf(cluster, leader);
  machine.pause();
  cluster.running.get(leader).node.shards.get(shard).resign();
  await cluster.until(() => ![undefined, leader].includes(cluster.leader('A', shard)));
  const address = `${cluster.leader('A', shard)}:1`;
  const knows = (name) => membersAt(cluster, name).leaderOf(1, shard)?.address === address;
  expect(await cluster.until(() => others(registrar).every(knows))).toBeLessThan(700);
  machine.resume();
});

story(
  'a registrar that is cut from all nodes is replaced, though it reaches its log',
  {},
  async (cluster) => {
    const [registrar] = cluster.registrars('A');
    const heal = cluster.isolate([registrar]);
    expect(await cluster.until(() => cluster.registrars('A').length === 2)).toBeLessThan(3_000);
    cluster.logs.A.cut.add(registrar);
    await takeover(cluster, others(registrar), [registrar]);
    await writeAll(cluster, inA(cluster, registrar)[0]);
    cluster.logs.A.cut.clear();
    heal();
  },
);

story('a node that only its registrar cannot reach stays live for the others', {}, async (cluster) => {
  const [registrar] = cluster.registrars('A');
  for (const node of [inA(cluster, registrar)[0], inA(cluster, registrar).at(-1)]) {
    const heal = cluster.cut([registrar], [node]);
    const rest = others(registrar, node);
    for (let look = 0; look < 150; look++) {
      await cluster.sleep(100);
      expect(rest.map((name) => membersAt(cluster, name).live().length)).toEqual(
        rest.map(() => NODES.length),
      );
    }
    expect(membersAt(cluster, node).isLive(`${registrar}:1`)).toBe(false);
    heal();
    await cluster.until(() => cluster.hasMembersInStep());
    if (cluster.registrars('A')[0] !== registrar) return;
  }
});

story('a request does not wait long on a link that the registrar cannot see', {}, async (cluster) => {
  const [one, other] = inA(cluster, ...cluster.registrars('A'), cluster.coordinator);
  await writeAll(cluster, one);
  const heal = cluster.cut([one], [other]);
  let isOver = false;
  const { peers } = cluster.running.get(one).node;
  void peers.call(`${other}:1`, 'isReady', undefined, 600_000).catch(() => {
    isOver = true;
  });
  expect(await cluster.until(() => isOver)).toBeLessThan(6_500);
  await cluster.until(() => !membersAt(cluster, one).isLive(`${other}:1`));
  heal();
});

story('nodes learn of a restart that their own registrar cannot see', {}, async (cluster) => {
  const [registrar] = cluster.registrars('A');
  const [victim] = ['B1', 'B2'].filter((name) => !cluster.registrars('B').includes(name));
  const heal = cluster.cut([registrar], ['B1', 'B2']);
  await cluster.sleep(15_000);
  const counts = () => inA(cluster, registrar).map((name) => membersAt(cluster, name).isLive(`${victim}:1`));
  cluster.crash(victim);
  await cluster.until(() => !counts().includes(true));
  await cluster.sleep(5_000);
  await cluster.start(victim);
  expect(await cluster.until(() => !counts().includes(false))).toBeLessThan(3_000);
  heal();
});

story('a registrar is replaced while the log is down', {}, async (cluster) => {
  const [registrar] = cluster.registrars('A');
  cluster.logs.A.isDown = true;
  await cluster.sleep(8_000);
  cluster.crash(registrar);
  expect(await cluster.until(() => cluster.hasMembersInStep())).toBeLessThan(500);
  cluster.logs.A.isDown = false;
  await takeover(cluster, others(registrar), [registrar]);
  await writeAll(cluster, inA(cluster)[0]);
});

story('a region that is cut from the others and the directory replaces its nodes', {}, async (cluster) => {
  const heal = cluster.isolate(inA(cluster));
  await cluster.sleep(12_000);
  const [registrar] = cluster.registrars('A');
  cluster.crash(registrar);
  expect(await takeover(cluster, inA(cluster), [registrar])).toBeLessThan(3_200);
  await writeAll(cluster, inA(cluster)[0]);
  const stores = () => inA(cluster).reduce((sum, name) => sum + cluster.running.get(name).stores.size, 0);
  await cluster.until(() => cluster.isSettled() && stores() === 10);
  await cluster.start(registrar);
  await cluster.until(() => cluster.isSettled());
  heal();
});

story(
  'writes go on within their lease when the registrar, its heir and the coordinator die together',
  { multipleWriteRegions: false },
  async (cluster) => {
    const [registrar] = cluster.registrars('A');
    const victims = [...new Set([registrar, inA(cluster, registrar).sort()[0], cluster.coordinator])];
    for (const name of victims) cluster.crash(name);
    const rest = others(...victims);
    expect(await cluster.until(() => cluster.hasMembersInStep())).toBeLessThan(1_000);
    const knows = (name) => rest.includes(cluster.running.get(name).node.coordinator?.split(':')[0]);
    expect(await cluster.until(() => rest.every(knows))).toBeLessThan(5_000);
    await takeover(cluster, rest, victims);
    await cluster.sleep(8_000);
    await writeAll(cluster, inA(cluster)[0]);
    for (const name of victims) await cluster.start(name);
  },
);

story(
  'a node that does not watch the directory coordinates when no other reaches it',
  { multipleWriteRegions: false },
  async (cluster) => {
    const last = cluster.coordinator === 'A5' ? 'A4' : 'A5';
    expect((await countTraffic(cluster, 3_000)).get(last).directoryCalls).toBe(0);
    for (const name of others(last)) cluster.directory.cut.add(name);
    for (let round = 0; round < 10; round++) {
      await cluster.sleep(2_000);
      await writeAll(cluster, 'A1');
    }
    expect(cluster.coordinator).toBe(last);
  },
);

story('a registrar that stops leaves its job before its shards', {}, async (cluster) => {
  const [registrar] = cluster.registrars('A');
  const closing = cluster.running.get(registrar).host.close();
  expect(await takeover(cluster, others(registrar), [registrar])).toBeLessThan(1_000);
  await closing;
  cluster.crash(registrar);
  await cluster.start(registrar);
});

test('nodes that start together choose one registrar, and do not all connect to each other', () => {
  const nodes = Array.from({ length: 40 }, (_, index) => `A${index + 1}`);
  const cluster = new SimulatedCluster(1, 'Session', { regions: ['A'], nodes });
  cluster.startMs = 0;
  const connects = new Map();
  cluster.network.onConnect = (name) => connects.set(name, (connects.get(name) ?? 0) + 1);
  return cluster.play(async () => {
    await cluster.until(() => cluster.hasMembersInStep());
    await cluster.sleep(3_000);
    expect(cluster.lines.filter((line) => line.includes('is the registrar'))).toHaveLength(1);
    expect([...connects.values()].sort((a, b) => a - b)[20]).toBeLessThan(nodes.length / 3);
  });
});

test('a further account has registrars too, and finds the coordinator without the directory', () => {
  const nodes = NODES.slice(0, 5);
  const cluster = new SimulatedCluster(1, 'Session', { names: NAMES, regions: [NAMES.A], nodes });
  return cluster.play(async () => {
    await provide(cluster, 'PUT', accountResourceId('shop'), { properties: { locations: locations('A') } });
    const tenants = () => [...cluster.running.values()].map(({ tenants }) => tenants.get('shop')());
    const acting = () => tenants().filter(({ members }) => members.own().registrar === 'acting');
    const isInStep = () =>
      acting().length === 1 &&
      tenants().every(
        ({ members, coordinator }) =>
          members.live().length === cluster.running.size && coordinator === `${cluster.coordinator}:1`,
      ) &&
      tenants().every(({ members, isReady }) => isReady && !members.wantsDiscovery());
    await cluster.until(isInStep);
    for (const name of new Set([acting()[0].seat.address.split(':')[0], cluster.coordinator]))
      cluster.crash(name);
    expect(await cluster.until(isInStep)).toBeLessThan(6_000);
  });
});
