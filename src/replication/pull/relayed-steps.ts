import type { Origin, VersionVector } from '../../causality/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { RelayedRow } from '../transport/wire.ts';

/** Of the steps within so many milliseconds only the last is kept. */
const SPACING_MS = 10;

/** A position of a region, and when it was there by our monotonic clock. */
export interface Step {
  readonly vector: VersionVector;
  readonly atMs: number;
}

/**
 * The steps by which other regions have moved on since a puller was last told of them. It is told once a
 * second, so the last position alone would make every write seem to have taken that long: see Visibility.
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

  /** In the order in which they were heard of. */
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
