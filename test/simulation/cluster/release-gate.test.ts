import { expect } from 'vitest';
import {
  CLUSTER_VERSION,
  clusterVersionOf,
  logAccount,
  loggedAccount,
  namesOfVersion,
} from '../../../src/account/index.ts';
import { story } from './service-kit.ts';
import { NODES } from './simulated-cluster.ts';

const TOO_OLD = "this node's release is too old for the cluster's data";
const PREVIOUS = namesOfVersion(CLUSTER_VERSION - 1);

const versions = (cluster) => [
  ...new Set([...cluster.running.values()].map(({ node }) => clusterVersionOf(node.account))),
];

/** The record of a further node, and its heartbeat. */
function stranger(cluster, features) {
  const { peers, members } = cluster.running.get('A1').node;
  const record = { ...members.all()[0], address: 'A9:1', leads: [], coordinates: undefined, features };
  return { peers, record, beat: () => peers.call(`${cluster.coordinator}:1`, 'heartbeat', record) };
}

story(
  'the version rises once every known node announces it, and then keeps the previous release out',
  { features: PREVIOUS, nodes: ['A1', 'B1', 'C1'] },
  async (cluster) => {
    const old = stranger(cluster, PREVIOUS);
    await old.beat();
    await cluster.sleep(10_000);
    expect(versions(cluster)).toEqual([CLUSTER_VERSION - 1]);
    expect(await cluster.client('B1').upsert({ id: 'mixed' })).toBe(201);

    await stranger(cluster, namesOfVersion(CLUSTER_VERSION)).beat();
    await cluster.sleep(3_000);
    expect(versions(cluster)).toEqual([CLUSTER_VERSION]);
    for (const { node, log } of cluster.running.values())
      for (const one of [log, node.shards.get(0).term.leadership.log])
        expect(clusterVersionOf(await loggedAccount(one))).toBe(CLUSTER_VERSION);
    expect((await cluster.manage('C1', 'GET', '/cluster')).body.clusterVersion).toBe(CLUSTER_VERSION);
    await expect(old.beat()).rejects.toThrow(TOO_OLD);
  },
);

story('no node hears one whose version is below that of the account', {}, async (cluster) => {
  for (const features of [undefined, namesOfVersion(1), PREVIOUS]) {
    const { peers, record, beat } = stranger(cluster, features);
    await expect(beat()).rejects.toThrow(TOO_OLD);
    for (const name of NODES) {
      await expect(peers.call(`${name}:1`, 'gossip', record)).rejects.toThrow(TOO_OLD);
      expect(cluster.running.get(name).node.members.all()).toHaveLength(NODES.length);
    }
  }
});

story('a node stops when the coordinator or its own disk shows a later version', {}, async (cluster) => {
  const name = NODES.find((one) => one !== cluster.coordinator);
  const { node, log } = cluster.running.get(name);
  const features = namesOfVersion(CLUSTER_VERSION + 1);
  await node.directory.execute({ kind: 'enableFeatures', features });
  await cluster.until(() => cluster.fatal.length > 0);
  expect(cluster.fatal[0].message).toBe(
    `${TOO_OLD}; upgrade it. It has cluster version ${CLUSTER_VERSION}, and needs ${CLUSTER_VERSION + 1}`,
  );
  await logAccount(log, { ...node.account, features });
  for (const one of NODES) cluster.crash(one);
  cluster.fatal.length = 0;
  await expect(cluster.start(name)).rejects.toThrow(TOO_OLD);
});
