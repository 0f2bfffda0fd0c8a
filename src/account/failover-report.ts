import type { Origin } from '../causality/index.ts';

/** How many log entries of the lost region its successor had, by container rid and range. */
export type ReplicatedEntries = Readonly<Record<string, number>>;

/** A home as users name it. That of a database has no `container`. */
export type NamedHome = { readonly database: string; readonly container?: string; readonly region: string };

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
  /** The number of writes at risk. While `replicated` is present, an estimate. */
  readonly writes: number;
  /** The time before `atMs` in which those writes were made; null if the successor cannot tell. */
  readonly windowMs: number | null;
  /** The homes that the failover has moved, with their new regions. Absent if there are none. */
  readonly homes?: readonly NamedHome[];
  /** Present until the lost region has counted its writes. */
  readonly replicated?: ReplicatedEntries | undefined;
}
