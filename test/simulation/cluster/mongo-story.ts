/** MongoDB clients of a simulated cluster with several shards. */
import { vi } from 'vitest';
import { shardsOf } from '../../../src/account/index.ts';
import { API_LOADERS } from '../../../src/region/index.ts';
import { MemoryConnection } from '../../kit/memory-connection.ts';
import { connectMongo } from '../../kit/mongo-client.ts';
import { KEY, SimulatedCluster } from './simulated-cluster.ts';

// Simulated time must not wait for a module to load.
const create = await API_LOADERS.mongo();
vi.spyOn(API_LOADERS, 'mongo').mockImplementation(async () => create);

let sessions = 0;

export function endpointOf(cluster: SimulatedCluster, node: string, api: string) {
  const apis = cluster.running.get(node).node.router.apis();
  return { connect: () => new MemoryConnection((one) => apis.accept(api, one)) };
}

export function connectTo(cluster: SimulatedCluster, node: string, key = KEY) {
  return connectMongo(endpointOf(cluster, node, 'mongo'), key);
}

/** Each call of the result is one statement of a new transaction. */
export function transactionOf(run, session = { lsid: { id: ++sessions } }, txnNumber = 1) {
  let start: object = { startTransaction: true };
  return (command: object) => {
    const whole = { ...command, ...session, txnNumber, autocommit: false, ...start };
    start = {};
    return run(whole);
  };
}

export async function connect(cluster, region = 'A') {
  await cluster.until(() => cluster.running.get(cluster.leader(region))?.node.isReady);
  const client = await connectTo(cluster, cluster.leader(region));
  return { ...client, begin: () => transactionOf(client.run) };
}

/** The command for the next batch of a reply's cursor. */
export function nextBatchOf({ id, ns }, more = {}) {
  const [$db, ...name] = ns.split('.');
  return { getMore: { $numberLong: `${id.$numberLong ?? id}` }, collection: name.join('.'), $db, ...more };
}

export function play(seed, level, story: (cluster: SimulatedCluster) => Promise<void>, shards = 2) {
  const cluster = new SimulatedCluster(seed, level, { shards });
  return cluster.play(() => cluster.until(() => cluster.isSettled()).then(() => story(cluster)));
}

const accountOf = (cluster) => cluster.running.get(cluster.leader('B')).node.account;
export const shardOf = (cluster, name: string) =>
  shardsOf(Object.values(accountOf(cluster).containers).find(({ definition }) => definition.id === name))[0];
