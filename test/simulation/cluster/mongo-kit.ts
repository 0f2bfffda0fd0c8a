/** MongoDB clients of a simulated cluster. */
import { vi } from 'vitest';
import { API_LOADERS } from '../../../src/region/index.ts';
import { MemoryConnection } from '../../kit/memory-connection.ts';
import { connectMongo } from '../../kit/mongo-client.ts';
import { KEY, type SimulatedCluster } from './simulated-cluster.ts';

/** Simulated time must not wait for a module to load. Await it at the top of a test file. */
export async function preloadMongo(): Promise<void> {
  const create = await API_LOADERS.mongo();
  vi.spyOn(API_LOADERS, 'mongo').mockImplementation(async () => create);
}

export function connectTo(cluster: SimulatedCluster, node: string, key = KEY) {
  const apis = cluster.running.get(node).node.router.apis();
  return connectMongo({ connect: () => new MemoryConnection((one) => apis.accept('mongo', one)) }, key);
}

/** The command for the next batch of a reply's cursor. */
export function nextBatchOf({ id, ns }, more = {}) {
  const [$db, ...name] = ns.split('.');
  return { getMore: { $numberLong: `${id.$numberLong ?? id}` }, collection: name.join('.'), $db, ...more };
}
