/**
 * Which nodes of a region should hold which shard: rendezvous hashing with bounded loads. The result depends
 * only on the set of nodes and on the account, so each node computes it alone. Most shards stay when that set
 * changes.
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

/**
 * Any two nodes differ by at most one in the shards that they lead, and in the shards that they hold. With
 * `mayHold`, a node gets more where that gives a shard its holders. A node of `keepers` has the first choice
 * of its shards, so new shards displace no leader. With `zones`, by node, a standby lies in another zone than
 * its leader wherever there is one, even if a small zone's nodes then hold more.
 */
export function placeShards(
  addresses: readonly string[],
  count: number,
  mayHold?: (node: string, shard: number) => boolean,
  keepers: Readonly<Record<string, readonly number[]>> = {},
  zones?: ReadonlyMap<string, string>,
): Placement {
  const nodes = addresses.toSorted();
  const holders = Array.from({ length: count }, (): string[] => []);
  const loads = nodes.map(() => 0);
  const ranked = rankedPairs(nodes, count);
  const kept = nodes.flatMap(
    (node, index) => keepers[node]?.map((shard) => shard * nodes.length + index) ?? [],
  );
  let apart = zones;
  /** Gives each shard `copies` holders, as far as no node exceeds its share of `total`. */
  const fill = (copies: number, total: number, pairs: Iterable<number> = ranked) => {
    const share = Math.floor(total / nodes.length);
    let extras = (total % nodes.length) - loads.filter((load) => load > share).length;
    for (const pair of pairs) {
      const shard = Math.floor(pair / nodes.length);
      const index = pair % nodes.length;
      const held = holders[shard] ?? [];
      const load = loads[index] ?? 0;
      if (held.length >= copies || load > share || (load === share && extras <= 0)) continue;
      const node = nodes[index] ?? '';
      if (held.includes(node) || mayHold?.(node, shard) === false) continue;
      if (apart !== undefined && held.some((other) => apart?.get(other) === apart?.get(node))) continue;
      held.push(node);
      loads[index] = load + 1;
      if (load === share) extras--;
    }
  };
  fill(1, count, kept);
  for (const copies of [1, 2]) fill(copies, copies * count);
  if (zones !== undefined) {
    const isShort = () => holders.some(({ length }) => length < 2);
    for (
      let share = Math.ceil((2 * count) / nodes.length);
      share <= count && isShort();
      share += 1 + (share >> 3)
    )
      fill(2, share * nodes.length);
    fill(2, count * nodes.length);
    apart = undefined;
  }
  if (mayHold === undefined && zones === undefined) tradeStandbys(holders);
  else fill(2, count * nodes.length);
  return { id: placementId(nodes), holders };
}

/**
 * Finds a standby for a shard whose own leader was the only node with room, by a swap with another shard's
 * standby.
 */
function tradeStandbys(holders: readonly string[][]): void {
  for (const held of holders.filter(({ length }) => length === 1)) {
    const other = holders.find((pair) => pair.length === 2 && !pair.some((node) => held.includes(node)));
    if (other !== undefined) held.push(...other.splice(1, 1, ...held));
  }
}

/** Each pair is `shard * nodes.length + node`. They are ordered by the hash of `${shard} ${address}`. */
function rankedPairs(nodes: readonly string[], count: number): Uint32Array {
  // There can be a million pairs, so none gets an object or a string.
  const keys = new BigUint64Array(count * nodes.length);
  const halves = new Uint32Array(keys.buffer);
  const low = new Uint32Array(BigUint64Array.of(1n).buffer).indexOf(1);
  let texts: Buffer[] = [];
  for (let shard = 0, pair = 0, width = 0; shard < count; shard++) {
    const digits = Buffer.from(`${shard}`);
    if (digits.length > width) texts = nodes.map((node) => Buffer.from(`${shard} ${node}`));
    width = digits.length;
    for (const text of texts) {
      for (let at = 0; at < width; at++) text[at] = digits[at] ?? 0;
      halves[2 * pair + 1 - low] = murmur3x86Hash32(text);
      halves[2 * pair + low] = pair++;
    }
  }
  keys.sort();
  return new Uint32Array(keys.length).map((_, index) => halves[2 * index + low] ?? 0);
}

function hashOf(text: string): number {
  return murmur3x86Hash32(Buffer.from(text));
}
