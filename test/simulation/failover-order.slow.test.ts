import { afterEach, describe, expect, test } from 'vitest';
import { loggerOf } from '../../src/base/index.ts';
import { AutomaticFailover } from '../../src/deployment/index.ts';
import { RegionDeployment } from '../kit/region-deployment.ts';
import { SimulatedCluster } from './cluster/simulated-cluster.ts';

const SEEDS = [1, 2, 3];
const link = (delayMs) => ({ delayMs, jitterMs: 10, loss: 0, duplicate: 0, reorder: 0 });
let world: RegionDeployment | undefined;

async function open(level, options = {}) {
  const consistency = { level, stalenessOperations: 100_000, stalenessSeconds: 300 };
  world = await RegionDeployment.open({ consistency, link: link(20), ...options });
}

afterEach(async () => {
  await world?.close();
  expect(world?.failures ?? []).toEqual([]);
  world = undefined;
});

const isInQuorum = (name) => {
  const { regions, quorum } = world.directory.state;
  return quorum.origins.includes(regions.find((one) => one.name === name).origin);
};

/** Writes in A every 40 ms for as long as it is the write region. The result collects the acknowledged ids. */
function keepWriting() {
  const acknowledged = [];
  const write = (n) => {
    if (world?.names[0] !== 'A') return;
    world.write('A', `${n}`, 1).then(
      () => acknowledged.push(`${n}`),
      () => undefined,
    );
    world.machine('A').after(40, () => write(n + 1));
  };
  write(0);
  return acknowledged;
}

/** The region takes writes, and has the items. */
async function expectSuccessor(name, ids) {
  expect(world.names[0]).toBe(name);
  await world.run(3_000);
  await world.until(world.write(name, 'later', 1));
  expect(ids.length).toBeGreaterThan(0);
  const values = await world.until(Promise.all(ids.map((id) => world.read(name, id))));
  expect(ids.filter((_, index) => values[index] !== 1)).toEqual([]);
}

/** Commits `x` while B is isolated. */
async function leaveBBehind() {
  world.isolate('B');
  await world.run(4_000);
  await world.until(world.write('A', 'x', 1));
  await world.run(200);
}

describe.each(['Strong', 'BoundedStaleness'])('at %s', (level) => {
  test.each(SEEDS)('B succeeds an isolated write region (seed %i)', async (seed) => {
    await open(level, { seed });
    await world.until(world.write('A', 'x', 1));
    await world.run(world.random.between(100, 600));
    world.isolate('A');
    await world.run(3_000);
    await world.until(world.changes.takeOffline('A'));
    await expectSuccessor('B', ['x']);
  });

  test.each(SEEDS)('B catches up while A still acknowledges writes (seed %i)', async (seed) => {
    await open(level, { seed });
    world.cut('A', 'B');
    world.network.setLink('C', 'B', link(world.random.between(300, 900)));
    await world.run(4_000);
    const acknowledged = keepWriting();
    await world.run(500);
    expect(isInQuorum('B')).toBe(level !== 'Strong');
    // From the moment at which B leads, it must need nothing from the others.
    const stop = world.directory.onChange(() => {
      if (level === 'Strong' && world.names[0] === 'B') world.isolate('B');
    });
    await world.until(world.changes.takeOffline('A'));
    await world.run(500);
    stop();
    world.heal();
    world.network.setAllLinks(link(20));
    await world.run(10_000);
    await expectSuccessor('B', acknowledged);
  });

  test.each(['mesh', 'chain', 'star'])('B catches up in a %s of five after A has crashed', async (kind) => {
    await open(level, { regions: [...'ABCDE'], topology: { kind } });
    world.crash('B');
    await world.run(6_000);
    await world.until(world.write('A', 'x', 1));
    await world.run(200);
    world.crash('A');
    await world.start('B');
    await world.until(world.changes.takeOffline('A'));
    expect(world.names).toEqual([...'BCDEA']);
    await expectSuccessor('B', ['x']);
  });

  test('an isolated B is passed over although it lacks nothing', async () => {
    await open(level, { regions: [...'ABCD'] });
    await world.until(world.write('A', 'x', 1));
    await world.run(200);
    world.isolate('B');
    await world.run(4_000);
    world.crash('A');
    await world.until(world.changes.takeOffline('A'));
    await expectSuccessor('C', ['x']);
  });

  test('an automatic failover picks B', async () => {
    await open(level);
    await leaveBBehind();
    world.heal();
    world.isolate('A');
    await world.until(world.directory.execute({ kind: 'changeAutomaticFailover', isOn: true }));
    const failover = new AutomaticFailover({
      runtime: world.runtime.forRegion('server'),
      directory: world.directory,
      status: async (name) => ({ ...world.region(name).status(), isServing: true }),
      metrics: async (name) => world.region(name).metrics(),
      replace: (region, isLost) => world.changes.takeOffline(region, isLost),
      logger: loggerOf(() => undefined),
    });
    failover.start();
    await world.run(25_000);
    failover.stop();
    await expectSuccessor('B', ['x']);
  });
});

describe('a region outside the quorum set', () => {
  test('does not take over while no member runs', async () => {
    await open('Strong');
    await leaveBBehind();
    world.crash('A');
    world.crash('C');
    world.heal();
    expect(await world.refusal(world.changes.takeOffline('A'))).toBe('ServiceUnavailable');
    await world.start('C');
    await world.until(world.changes.takeOffline('A'));
    await expectSuccessor('B', ['x']);
  });

  test('leaves the role to a member if it cannot catch up', async () => {
    await open('Strong');
    await leaveBBehind();
    world.crash('A');
    await world.until(world.changes.takeOffline('A'));
    world.heal();
    await world.run(10_000);
    await expectSuccessor('C', ['x']);
  });

  test('leaves the role with A if the server restarts during the catch-up', async () => {
    await open('Strong');
    await leaveBBehind();
    await world.until(world.directory.execute({ kind: 'beginHandover', to: 'B', isForced: true }));
    const alone = { kind: 'takeOffline', region: 'A', successor: 'B', caughtUpWith: [1, 2] };
    expect(await world.refusal(world.directory.execute(alone))).toBe('Conflict');
    await world.restartChanges();
    await expectSuccessor('A', ['x']);
  });
});

test('in a cluster, B succeeds although the shards have different quorum sets', async () => {
  const cluster = new SimulatedCluster(1, 'Strong', { shards: 2, nodes: ['A1', 'B1', 'C1'] });
  await cluster.play(async () => {
    const ids = [...'abcdefgh'];
    const client = cluster.client('B1');
    for (const id of ids)
      await cluster.until(async () => (await cluster.client('A1').upsert({ id, value: 1 })) < 300);
    const { directory } = cluster.running.get('B1').node;
    await cluster.until(() => directory.state.quorum.origins.length === 3);
    cluster.crash('A1');
    await cluster.sleep(10_000);
    for (const [shard, { quorum }] of directory.state.shards.entries()) {
      const command = { kind: 'changeQuorum', expectedEpoch: quorum.epoch, origins: [1, 2 + shard] };
      await directory.execute({ kind: 'inShard', shard, command });
    }
    expect(await cluster.manage('B1', 'POST', '/regions/offline', { region: 'A' })).toMatchObject({
      status: 200,
    });
    await cluster.sleep(5_000);
    expect(directory.state.regions[0].name).toBe('B');
    expect(directory.state.shards.map(({ writer }) => writer)).toEqual([undefined, undefined]);
    for (const id of ids) {
      expect(await client.read(id)).toEqual({ status: 200, value: 1 });
      expect(await client.upsert({ id, value: 2 })).toBe(200);
    }
  });
});
