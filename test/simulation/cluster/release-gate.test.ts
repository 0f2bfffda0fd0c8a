import { expect } from 'vitest';
import { DIRECTORY_PARTITION, FEATURES, logAccount } from '../../../src/account/index.ts';
import { story } from './service-kit.ts';
import { NODES } from './simulated-cluster.ts';

const TOO_OLD = "this node's release is too old for the cluster's data";

/** The format of each account entry in a node's own log and in the logs that it leads. */
async function formatsAt(cluster, name: string): Promise<number[][]> {
  const { node, log: own } = cluster.running.get(name);
  const logs = [own, ...[...node.shards.values()].flatMap(({ term }) => term?.leadership.log ?? [])];
  const entriesOf = (log) => log.read(DIRECTORY_PARTITION, log.head(DIRECTORY_PARTITION), 1 << 20);
  return Promise.all(logs.map(async (log) => (await entriesOf(log)).map((entry) => entry[0])));
}

story(
  'the logs keep the format of f91c152 until every node is upgraded, and no longer',
  { features: [] },
  async (cluster) => {
    const formats = async () => (await Promise.all(NODES.map((name) => formatsAt(cluster, name)))).flat();
    expect(new Set((await formats()).flat())).toEqual(new Set([1]));
    await cluster.until(() =>
      NODES.every((name) => cluster.running.get(name).node.account.features.length > 0),
    );
    await cluster.sleep(1_000);
    expect((await formats()).map((ofLog) => ofLog.includes(2))).toEqual(Array(9).fill(true));
  },
);

story('no node hears one that lacks a feature of the account', {}, async (cluster) => {
  const { peers, members } = cluster.running.get('A1').node;
  const old = {
    ...members.all()[0],
    address: 'A9:1',
    features: undefined,
    leads: [{ origin: 1, shard: 0, term: 99 }],
  };
  await expect(peers.call(`${cluster.coordinator}:1`, 'heartbeat', old)).rejects.toThrow(TOO_OLD);
  for (const name of NODES) {
    await expect(peers.call(`${name}:1`, 'gossip', old)).rejects.toThrow(TOO_OLD);
    expect(cluster.running.get(name).node.members.all()).toHaveLength(NODES.length);
  }
});

story(
  'a node stops when the coordinator or its own disk shows a feature of a later release',
  {},
  async (cluster) => {
    const name = NODES.find((one) => one !== cluster.coordinator);
    const { node, log } = cluster.running.get(name);
    const later = { ...node.account, features: [...FEATURES, 'later'] };
    await node.directory.execute({ kind: 'enableFeatures', features: ['later'] });
    await cluster.until(() => cluster.fatal.length > 0);
    expect(cluster.fatal[0].message).toBe(`${TOO_OLD}; upgrade it. It lacks later`);
    await logAccount(log, later);
    for (const one of NODES) cluster.crash(one);
    cluster.fatal.length = 0;
    await expect(cluster.start(name)).rejects.toThrow(TOO_OLD);
  },
);
