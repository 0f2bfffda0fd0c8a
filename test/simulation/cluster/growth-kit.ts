import { expect } from 'vitest';
import { shardOf } from '../../../src/account/index.ts';
import { ClusterHistory } from '../../kit/cluster-history.ts';
import type { SimulatedCluster } from './simulated-cluster.ts';

/** The newest state that any node knows. */
export function account({ running }: SimulatedCluster) {
  return [...running.values()]
    .flatMap(({ node }) => node.account ?? [])
    .sort((a, b) => b.revision - a.revision)[0];
}

export const containerOf = (cluster: SimulatedCluster, id = 'c') =>
  Object.values(account(cluster).containers).find(({ definition }) => definition.id === id);

/** The shard of each partition of the container, in key order. */
export function placement(cluster: SimulatedCluster, id = 'c'): number[] {
  const container = containerOf(cluster, id);
  return container.partitions.map((one) => shardOf(container, one));
}

export const anyNode = ({ running, random }: SimulatedCluster) => random.pick([...running.keys()]);

/** Splits the container into `ranges`. */
export async function prepare(cluster: SimulatedCluster, ranges: number): Promise<void> {
  while (placement(cluster).length < ranges)
    expect((await cluster.manage('A1', 'POST', '/split', { container: 'c' })).body.isDone).toBe(true);
}

export async function addShards(cluster: SimulatedCluster, body: object) {
  const { status, body: answer } = await cluster.manage(anyNode(cluster), 'POST', '/shards/add', body);
  return { status, ...answer };
}

/** Waits until every shard has a range, and its place among the nodes. */
export async function spread(cluster: SimulatedCluster): Promise<void> {
  await cluster.until(() => new Set(placement(cluster)).size === account(cluster).shards?.length);
  await cluster.until(() => cluster.isSettled());
}

/** Runs `work` under load at all nodes, and checks that no acknowledged write is lost. */
export async function underLoad(cluster: SimulatedCluster, work: () => Promise<void>, gapMs = 100) {
  const history = new ClusterHistory(() => cluster.runtime.elapsedMs);
  const { multipleWriteRegions, consistency, regions } = account(cluster);
  const steps = [];
  let isOver = false;
  const working = work().finally(() => {
    isOver = true;
  });
  working.catch(() => undefined);
  while (!isOver) {
    const node = anyNode(cluster);
    const draw = cluster.random.between(0, multipleWriteRegions || node[0] === regions[0].name ? 1 : 0.5);
    steps.push(
      history.step(cluster.client(node), node[0], consistency.level === 'Strong' ? 'shared' : node[0], draw),
    );
    await cluster.sleep(gapMs);
  }
  await Promise.all([working, ...steps]);
  await cluster.sleep(3_000);
  history.check(await Promise.all([...cluster.running.keys()].map((node) => cluster.items(node))));
  expect(cluster.lines.filter((line) => /stays down|AssertionError|TypeError/.test(line))).toEqual([]);
  expect(history.acknowledged.length).toBeGreaterThan(10);
  return history;
}
