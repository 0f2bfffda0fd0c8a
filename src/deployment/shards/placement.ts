/**
 * Which nodes of a region should hold which shard: rendezvous hashing with bounded loads. The result depends
 * only on the set of nodes, so each node computes it alone, and most shards stay when that set changes.
 */
import { murmur3x86Hash32 } from '../../base/index.ts';

export interface Placement {
  /** Equal on nodes that placed the shards over the same set of nodes. */
  readonly id: number;
  /** For each shard, the address of its leader and then, unless there is only one node, of its standby. */
  readonly holders: readonly (readonly string[])[];
}

/** The `id` of the placement over these nodes. */
export function placementId(nodes: readonly string[]): number {
  return hashOf(nodes.toSorted().join());
}

/** Any two nodes differ by at most one in the shards that they lead, and in the shards that they hold. */
export function placeShards(addresses: readonly string[], count: number): Placement {
  const nodes = addresses.toSorted();
  const holders = Array.from({ length: count }, (): string[] => []);
  const pairs = holders
    .flatMap((held, shard) => nodes.map((node) => ({ held, node, rank: hashOf(`${shard} ${node}`) })))
    .sort((a, b) => a.rank - b.rank);
  const loadOf = (node: string) => holders.filter((held) => held.includes(node)).length;
  const hasRoom = (node: string, total: number) => {
    const share = Math.floor(total / nodes.length);
    if (loadOf(node) !== share) return loadOf(node) < share;
    return nodes.filter((other) => loadOf(other) > share).length < total % nodes.length;
  };
  for (const copies of [1, 2]) {
    for (const { held, node } of pairs)
      if (held.length < copies && !held.includes(node) && hasRoom(node, copies * count)) held.push(node);
  }
  // Where only a shard's own leader had room left, that node trades places with another shard's standby.
  for (const held of holders.filter(({ length }) => length === 1)) {
    const other = holders.find((pair) => pair.length === 2 && !pair.some((node) => held.includes(node)));
    if (other !== undefined) held.push(...other.splice(1, 1, ...held));
  }
  return { id: placementId(nodes), holders };
}

function hashOf(text: string): number {
  return murmur3x86Hash32(Buffer.from(text));
}
