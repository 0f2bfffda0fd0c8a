import { expect, test } from 'vitest';
import { accountResourceId } from '../../../src/api/protocol/index.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

/** The provider knows only Azure's regions. */
export const NAMES = { A: 'West US', B: 'North Europe', C: 'Japan East', D: 'East US' };
export const ACCOUNT = accountResourceId('tested');

export function story(name: string, plan: object, play: (cluster: SimulatedCluster) => Promise<void>) {
  test(name, () => {
    const { management, level, ...account } = plan;
    const cluster = new SimulatedCluster(1, level, { names: NAMES, ...account });
    Object.assign(cluster.management, management);
    return cluster.play(() => play(cluster));
  }, 120_000);
}

/** Calls the provider at a running node, and waits for the operation that the call starts. */
export async function provide(cluster: SimulatedCluster, method: string, id: string, body?: object) {
  const [node] = cluster.running.keys();
  const response = await cluster.manage(node, method, `${id}?api-version=2025-10-15`, body);
  const at = response.headers?.indexOf('azure-asyncoperation') ?? -1;
  if (at < 0) return response;
  const { pathname, search } = new URL(response.headers[at + 1]);
  const poll = async () => (await cluster.manage(node, 'GET', pathname + search)).body;
  await cluster.until(async () => (await poll()).status !== 'Dequeued');
  expect(await poll()).toEqual({ status: 'Succeeded' });
  return response;
}

/** Returns a node that runs, once management answers again. */
export async function killCoordinator(cluster: SimulatedCluster): Promise<string> {
  cluster.crash(cluster.coordinator, { losesDisk: true });
  const [node] = cluster.running.keys();
  await cluster.until(async () => (await cluster.manage(node, 'GET', '/account')).status === 200);
  return node;
}

export const locations = (...letters: string[]) =>
  letters.map((letter, failoverPriority) => ({ locationName: NAMES[letter], failoverPriority }));
