/** A region's consumption as plain data. Counts are cumulative since `startedMs`. */

import type { DiscardCause } from '../../partition/index.ts';

export interface RegionUsage {
  /** Unix milliseconds. Another value means that the counts began again. */
  readonly startedMs: number;
  readonly containers: readonly ContainerConsumption[];
  readonly probes: readonly ProbeCounts[];
}

export interface ContainerConsumption {
  readonly rid: string;
  readonly ranges: readonly RangeUsage[];
}

/**
 * By cause, the acknowledged writes that have lost a conflict since the range was opened, and the conditional
 * writes that met a concurrent one.
 */
export type DiscardCounts = Readonly<Partial<Record<DiscardCause | 'conditionRaces', number>>>;

/** With shared throughput, `provisioned`, `peak` and `throttled` describe the database's budget. */
export interface RangeUsage extends DiscardCounts {
  readonly id: string;
  /** Request units per second; `peak` is the consumption of the busiest recent second. */
  readonly provisioned: number;
  readonly peak: number;
  readonly throttled: number;
  readonly bytes: number;
  readonly items: number;
}

/** The outcomes of this region's probe reads in the region `target`. */
export interface ProbeCounts {
  readonly target: string;
  reads: number;
  violations: number;
  /** Reads that a refusal or a timeout prevented. */
  skipped: number;
}
