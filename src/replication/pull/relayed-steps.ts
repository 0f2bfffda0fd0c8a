/**
 * A region that relays another's writes also relays that region's positions (version vectors), so that a
 * writer can measure how long its writes took to get there. A *relayed step* is one such position with its
 * time.
 */
import type { Origin, VersionVector } from '../../causality/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { RelayedRow } from '../transport/wire.ts';

/** Of the steps within an interval of this many milliseconds, only the last is kept. */
const SPACING_MS = 10;

/** A position of a region, and when it reached that position by this region's monotonic clock. */
export interface Step {
  readonly vector: VersionVector;
  readonly atMs: number;
}

/**
 * The positions through which other regions have advanced since they were last relayed to a puller. Relaying
 * happens once a second, so the last position alone would make every write seem that slow: see Visibility.
 */
export class RelayedSteps {
  readonly #steps = new Map<PartitionNumber, Map<Origin, Step[]>>();

  note(partition: PartitionNumber, origin: Origin, step: Step): void {
    const origins = this.#steps.get(partition) ?? new Map<Origin, Step[]>();
    this.#steps.set(partition, origins);
    const steps = origins.get(origin) ?? [];
    origins.set(origin, steps);
    const last = steps.at(-1);
    if (last !== undefined && spanOf(last) === spanOf(step)) steps.pop();
    steps.push(step);
  }

  /** The steps as rows to relay, in the order in which they were reported. */
  rows(partition: PartitionNumber, origin: Origin, nowMs: number): RelayedRow[] {
    const steps = this.#steps.get(partition)?.get(origin) ?? [];
    return steps.map(({ vector, atMs }) => ({ partition, origin, vector, ageMs: Math.floor(nowMs - atMs) }));
  }

  clear(): void {
    this.#steps.clear();
  }
}

function spanOf({ atMs }: Step): number {
  return Math.floor(atMs / SPACING_MS);
}
