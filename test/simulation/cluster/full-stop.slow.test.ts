/** Upgrades of a cluster whose account is older than the previous release. */
import { expect } from 'vitest';
import {
  CLUSTER_VERSION,
  clusterVersionOf,
  logAccount,
  loggedAccount,
  namesOfVersion,
} from '../../../src/account/index.ts';
import {
  CALLS_SERVICE,
  COORDINATOR_LEASE_MS,
  Peers,
  remoteHome,
  ServiceNetwork,
  serveCalls,
} from '../../../src/cluster/index.ts';
import { story } from './service-kit.ts';
import { NODES } from './simulated-cluster.ts';

const outdated = (account, version = 2) => ({
  ...account,
  features: version === 0 ? ['retryRecords'] : namesOfVersion(version),
});

function directoryHome(cluster, runtime, owner: string) {
  const engine = cluster.directory.connect(runtime, 'directory');
  return remoteHome({ runtime, engine, owner, leaseMs: COORDINATOR_LEASE_MS });
}

async function lead(cluster, home) {
  for (;;) {
    const leadership = await home.poll();
    if (leadership !== undefined) return leadership;
    await cluster.sleep(100);
  }
}

/** Stops all nodes, and leaves an outdated account on their disks, in the shards' logs and in the directory. */
async function stopAsOlderRelease(cluster, version = 2): Promise<void> {
  await cluster.until(
    () => cluster.running.get('A1').node.account.shards === undefined || cluster.isSettled(),
  );
  for (let n = 0; n < 20; n++) expect(await cluster.client('A1').upsert({ id: `i${n}` })).toBe(201);
  await cluster.sleep(3_000);
  for (const name of NODES) {
    const { node, log } = cluster.running.get(name);
    const logs = [log, ...[...node.shards.values()].flatMap(({ term }) => term?.leadership.log ?? [])];
    await Promise.all(logs.map((one) => logAccount(one, outdated(node.account, version))));
  }
  for (const name of NODES) cluster.crash(name);
  const { log } = await lead(cluster, directoryHome(cluster, cluster.runtime.forRegion('tool'), 'tool'));
  await logAccount(log, outdated(await loggedAccount(log), version));
  await log.close();
}

/** An outdated node: it answers gossip, and sends heartbeats to the directory's leader or leads it itself. */
async function startOlderNode(cluster, name: string, record, { leads }) {
  const runtime = cluster.runtime.forRegion(name, { life: 1_000 });
  const network = new ServiceNetwork({
    runtime,
    network: cluster.network.forRegion(runtime),
    clusterId: 'simulated',
  });
  const own = outdated({ ...record, leads: [], registrar: undefined, coordinates: undefined });
  await network.open(own.address);
  const handlers = { gossip: () => own, heartbeat: () => ({ revision: 1_000, members: [own] }) };
  await network.listen(`${own.address}/${CALLS_SERVICE}`, (channel) =>
    serveCalls(runtime, channel, handlers),
  );
  if (leads) await lead(cluster, directoryHome(cluster, runtime, own.address));
  const peers = new Peers(runtime, network);
  const beat = () =>
    runtime.after(1_000, () => {
      void Promise.allSettled([peers.call(`${cluster.coordinator}:1`, 'heartbeat', own)]).then(beat);
    });
  beat();
  return () => {
    runtime.halt();
    cluster.network.crash(runtime);
  };
}

async function expectUpgraded(cluster): Promise<void> {
  const nodes = [...cluster.running.values()].map(({ node }) => node);
  await cluster.until(() => nodes.every((node) => node.isReady));
  await cluster.until(() => nodes.every(({ account }) => clusterVersionOf(account) === CLUSTER_VERSION));
  await cluster.until(() => nodes[0].account.shards === undefined || cluster.isSettled());
  for (const name of cluster.running.keys()) expect(await cluster.items(name)).toHaveLength(20);
  expect(await cluster.client('B1').upsert({ id: 'later' })).toBe(201);
}

for (const [version, shards] of [
  [0, 1],
  [2, 2],
])
  story(
    `after a full stop, no shard opens before the account is raised (version ${version}, shards: ${shards})`,
    { shards },
    async (cluster) => {
      await stopAsOlderRelease(cluster, version);
      for (const name of NODES) await cluster.start(name);
      await cluster.sleep(3_000);
      for (const [name, { node }] of cluster.running) {
        expect([node.isReady, node.shards.size]).toEqual([false, 0]);
        expect(await cluster.client(name).upsert({ id: 'early' })).toBe(503);
      }
      await expectUpgraded(cluster);
    },
  );

for (const [situation, leads, losesDisk] of [
  ['an older node coordinates', true, false],
  ['the directory is vacant', false, false],
  ['the directory is vacant and the node has a new disk', false, true],
])
  story(`a node that meets an older peer says so and waits: ${situation}`, {}, async (cluster) => {
    const record = cluster.running.get('C2').node.members.all()[0];
    await stopAsOlderRelease(cluster);
    if (losesDisk) {
      await cluster.start('A1');
      cluster.crash('A1', { losesDisk });
    }
    const stop = await startOlderNode(cluster, 'C2', record, { leads });
    await cluster.start('A1');
    await cluster.sleep(40_000);
    const { node } = cluster.running.get('A1');
    expect(cluster.lines.join('\n')).toMatch(/A1: .*an older release runs on C2:1, so this node waits/);
    expect([node.isReady, node.shards.size, node.account]).toEqual([false, 0, undefined]);
    if (!leads) {
      // The node leaves the directory to the older release, and as that release wrote it.
      const { log } = await lead(cluster, directoryHome(cluster, cluster.runtime.forRegion('tool'), 'tool'));
      expect(clusterVersionOf(await loggedAccount(log))).toBe(2);
      await log.close();
    }

    stop();
    for (const name of NODES.slice(1)) await cluster.start(name);
    await expectUpgraded(cluster);
  });
