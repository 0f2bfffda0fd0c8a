/**
 * What a merge procedure writes is concurrent with whatever others write until they have it. So one run may
 * cause the next, for as long as a single client goes on writing: by losing against that client's write, or
 * by beating it. The *depth* of a conflict is its place in such a chain, from 1.
 */
import { type Dot, type Origin, sameDot } from '../../causality/index.ts';
import { contendersOf, contestedItems, type ItemKey, type PartitionReader } from '../../partition/index.ts';
import type { MergeEntry, PlacedConflict } from './merge-procedure.ts';

/** Of so many entries, and of so many items, is known what procedures wrote; older ones count as new. */
const KEPT = 10_000;
/** Less says little: a single run is later than all the losers of a backlog. */
const CHAIN_MIN = 3;

export class MergeChains {
  /** By name of a procedure's entry: the depth of the conflict that it decided. */
  readonly #depths = new Map<string, number>();
  /** By partition and item: what a procedure wrote last. */
  readonly #latest = new Map<string, MergeEntry>();

  /** A conflict of this depth was decided. */
  note(partition: PartitionReader, entry: MergeEntry, written: readonly ItemKey[], depth: number): void {
    if (written.length === 0) return;
    keep(this.#depths, nameOf(partition, entry.dot), depth);
    for (const key of written) keep(this.#latest, `${partition.number} ${key}`, entry);
  }

  /** The regions whose clients wrote these, by item. */
  writersOf(conflicts: readonly PlacedConflict[]): ReadonlyMap<ItemKey, ReadonlySet<Origin>> {
    const writers = new Map<ItemKey, Set<Origin>>();
    for (const { partition, key, loser } of conflicts) {
      if (this.#depths.has(nameOf(partition, loser.dot))) continue;
      writers.set(key, (writers.get(key) ?? new Set<Origin>()).add(loser.dot.origin));
    }
    return writers;
  }

  /** To be asked when the conflict is found. `writers`: of the open conflicts of its item. */
  depthOf(conflict: PlacedConflict, writers: ReadonlySet<Origin> | undefined): number {
    const { partition, loser } = conflict;
    const depthAt = (dot: Dot) => this.#depths.get(nameOf(partition, dot));
    const own = depthAt(loser.dot);
    if (own !== undefined) return own + 1;
    // Where clients of two regions are at it, there would be conflicts without any procedure.
    const isOthers = (dot: Dot) => dot.origin !== loser.dot.origin && depthAt(dot) === undefined;
    const contenders = contendersOf(partition, conflict);
    if ((writers?.size ?? 0) > 1 || contenders.some(isOthers)) return 1;
    let depth = 0;
    for (const key of contestedItems(partition, conflict)) {
      const entry = this.#latest.get(`${partition.number} ${key}`);
      if (entry === undefined) continue;
      // A put beats what is earlier, which cannot have known it; a delete beats later writes too.
      const hasBeaten = loser.time <= entry.time || contenders.some((dot) => sameDot(dot, entry.dot));
      if (hasBeaten) depth = Math.max(depth, depthAt(entry.dot) ?? 0);
    }
    return depth + 1;
  }

  /**
   * The same when its turn has come. One run may cause two, by beating one write and losing against the next:
   * so once there is a chain, every run that wrote the item counts, or there would be hundreds.
   */
  depthNow({ partition, key }: PlacedConflict, found: number): number {
    const entry = found < CHAIN_MIN ? undefined : this.#latest.get(`${partition.number} ${key}`);
    const latest = entry && this.#depths.get(nameOf(partition, entry.dot));
    return Math.max(found, (latest ?? 0) + 1);
  }
}

export function nameOf({ number }: PartitionReader, { origin, n }: Dot): string {
  return `${number}-${origin}-${n}`;
}

function keep<V>(kept: Map<string, V>, name: string, value: V): void {
  kept.delete(name);
  kept.set(name, value);
  for (const oldest of kept.keys()) {
    if (kept.size <= KEPT) break;
    kept.delete(oldest);
  }
}
