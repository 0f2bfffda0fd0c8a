/**
 * Detects a merge procedure that keeps causing new conflicts.
 *
 * A procedure's write is concurrent with every write that other regions make before they receive it. So while
 * even a single client keeps writing, each run may cause the next conflict, whether its write loses to the
 * client's or beats it. The *depth* of a conflict is its position in such a chain, counted from 1.
 *
 * The hub counts chains in memory, so a restart resets them.
 */
import { type Dot, type Origin, sameDot } from '../../causality/index.ts';
import { contendersOf, contestedItems, type ItemKey, type PartitionReader } from '../../partition/index.ts';
import type { MergeEntry, PlacedConflict } from './merge-procedure.ts';

/** How many entries and items that procedures wrote are remembered. Older ones no longer extend a chain. */
const KEPT = 10_000;
/** A lower depth is no evidence of a chain: a single run is later than all the losers of a backlog. */
const CHAIN_MIN = 3;

export class MergeChains {
  /** The depth of the conflict that each run resolved, by the name of the run's log entry. */
  readonly #depths = new Map<string, number>();
  /** The last entry in which a procedure wrote each item, by partition and item. */
  readonly #latest = new Map<string, MergeEntry>();

  /** Records a run that resolved a conflict of this depth. */
  note(partition: PartitionReader, entry: MergeEntry, written: readonly ItemKey[], depth: number): void {
    if (written.length === 0) return;
    keep(this.#depths, nameOf(partition, entry.dot), depth);
    for (const key of written) keep(this.#latest, `${partition.number} ${key}`, entry);
  }

  /** For each item, the regions whose clients made the losing writes. */
  writersOf(conflicts: readonly PlacedConflict[]): ReadonlyMap<ItemKey, ReadonlySet<Origin>> {
    const writers = new Map<ItemKey, Set<Origin>>();
    for (const { partition, key, loser } of conflicts) {
      if (this.#depths.has(nameOf(partition, loser.dot))) continue;
      writers.set(key, (writers.get(key) ?? new Set<Origin>()).add(loser.dot.origin));
    }
    return writers;
  }

  /** The depth of a newly found conflict. `writers` is the result of `writersOf` for its item. */
  depthOf(conflict: PlacedConflict, writers: ReadonlySet<Origin> | undefined): number {
    const { partition, loser } = conflict;
    const depthAt = (dot: Dot) => this.#depths.get(nameOf(partition, dot));
    const own = depthAt(loser.dot);
    if (own !== undefined) return own + 1;
    // If clients in two regions write the item, they would conflict without any procedure.
    const isOthers = (dot: Dot) => dot.origin !== loser.dot.origin && depthAt(dot) === undefined;
    const contenders = contendersOf(partition, conflict);
    if ((writers?.size ?? 0) > 1 || contenders.some(isOthers)) return 1;
    let depth = 0;
    for (const key of contestedItems(partition, conflict)) {
      const entry = this.#latest.get(`${partition.number} ${key}`);
      if (entry === undefined) continue;
      // The procedure's put beats earlier writes, which cannot have seen it. Its delete beats later writes
      // too.
      const hasBeaten = loser.time <= entry.time || contenders.some((dot) => sameDot(dot, entry.dot));
      if (hasBeaten) depth = Math.max(depth, depthAt(entry.dot) ?? 0);
    }
    return depth + 1;
  }

  /**
   * The depth of a conflict that is about to run. One run can cause two conflicts, by beating one write and
   * losing to the next. So within a chain every run that wrote the item counts, or there would be hundreds.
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
