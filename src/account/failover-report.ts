import type { Origin } from '../causality/index.ts';

/** What a forced failover put at risk: the writes of the lost region that its successor lacked. */
export interface FailoverReport {
  /** The account's revision at the failover. */
  readonly id: number;
  readonly atMs: number;
  readonly region: string;
  readonly origin: Origin;
  readonly successor: string;
  /** Absent if the whole region failed over. */
  readonly shard?: number | undefined;
  /** The number of writes at risk. While `replicated` is present, only those known at the last contact. */
  readonly writes: number;
  /** The time before `atMs` in which those writes were made; null if the successor cannot tell. */
  readonly windowMs: number | null;
  /** Until the lost region answers: how many of its writes the successor had, by container rid and range. */
  readonly replicated?: Readonly<Record<string, number>> | undefined;
}
