/**
 * Keeps shards away from a node that cannot reach their logs. A *log group* is one database that holds the
 * logs of several shards, and each node reports the groups that it misses. If a node misses a group for long
 * while another node reaches it, the placement gives that node no shard of the group.
 */
import type { Holdings } from '../membership/member.ts';

export class GroupReach {
  readonly #patienceMs: number;
  /** By node and group. */
  #missedSinceMs = new Map<string, Map<string, number>>();

  /** A node keeps its shards of a group that has been unreachable for it for less than `patienceMs`. */
  constructor(patienceMs: number) {
    this.#patienceMs = patienceMs;
  }

  /**
   * Takes the holdings of those of the placed `nodes` that answer, and the group of each shard. Returns
   * `exclusionOf` each node and group that the placement must keep apart.
   */
  update(
    nodes: readonly string[],
    available: ReadonlyMap<string, Holdings>,
    groups: readonly string[],
    nowMs: number,
  ): Set<string> {
    const reached = new Set(
      [...available.values()].flatMap(({ warm }) => warm.map((shard) => groups[shard])),
    );
    const known = this.#missedSinceMs;
    const exclusions = new Set<string>();
    this.#missedSinceMs = new Map();
    for (const node of nodes) {
      const before = known.get(node);
      const holdings = available.get(node);
      const missed = new Map<string, number>();
      for (const group of holdings === undefined ? (before?.keys() ?? []) : (holdings.missedGroups ?? [])) {
        const sinceMs = before?.get(group) ?? nowMs;
        const isOverdue = nowMs - sinceMs >= this.#patienceMs;
        // If no node reaches the group, it is an outage, which must not count against this node.
        missed.set(group, isOverdue || reached.has(group) ? sinceMs : nowMs);
        if (isOverdue) exclusions.add(exclusionOf(node, group));
      }
      this.#missedSinceMs.set(node, missed);
    }
    return exclusions;
  }
}

export function exclusionOf(node: string, group: string | undefined): string {
  return `${node} ${group}`;
}
