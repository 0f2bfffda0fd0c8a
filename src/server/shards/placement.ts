/**
 * Which node of a region should lead which shard. Each node works this out from gossip. Nodes that disagree
 * only cause a delay or another move, because the log decides who leads.
 */

export interface Candidate {
  readonly address: string;
  /** The shards that the node leads. */
  readonly shards: readonly number[];
  /** A node whose standbys lag, or cannot reach the log, is given no more shards. */
  readonly isWarm: boolean;
}

/** The node that should claim a vacant shard: in order, each vacancy goes to the least busy node. */
export function heirOf(shard: number, nodes: readonly Candidate[]): string | undefined {
  const loads = nodes.map((node) => ({ ...node, shards: node.shards.filter((one) => one !== shard) }));
  for (let earlier = 0; earlier < shard; earlier++)
    if (!loads.some(({ shards }) => shards.includes(earlier))) byLoad(loads)[0]?.shards.push(earlier);
  return byLoad(loads)[0]?.address;
}

/** The shard that the node at `address` should release. One moves at a time, none during a vacancy. */
export function surplusOf(address: string, nodes: readonly Candidate[], count: number): number | undefined {
  const sorted = byLoad(nodes);
  const busiest = sorted.at(-1);
  if (busiest?.address !== address || new Set(nodes.flatMap(({ shards }) => shards)).size < count)
    return undefined;
  return busiest.shards.length > (sorted[0]?.shards.length ?? 0) + 1
    ? Math.max(...busiest.shards)
    : undefined;
}

/** The warm nodes, those with the fewest shards first. */
function byLoad<T extends Candidate>(nodes: readonly T[]): T[] {
  return nodes
    .filter(({ isWarm }) => isWarm)
    .sort((a, b) => a.shards.length - b.shards.length || (a.address < b.address ? -1 : 1));
}
