import type { Origin } from '../../causality/index.ts';
import type { PartitionTable } from '../../partition/index.ts';
import type { Reports } from '../pull/reports.ts';

/** The account's consistency level and membership, as replication needs them. */
export interface LevelDemand {
  readonly kind: 'none' | 'bounded' | 'strong';
  /** At BoundedStaleness: the most writes of a partition that a region may lack, called K. */
  readonly operationsMax: number;
  /** At BoundedStaleness: the greatest age of a write that a region may lack, called T. */
  readonly lagMsMax: number;
  /** Origins of the regions that currently take part. */
  readonly members: readonly Origin[];
  /** Origins of all regions, including those that are offline or have yet to join. */
  readonly everybody: readonly Origin[];
  /** Origins of regions that were declared lost, though they may come back. */
  readonly offline: readonly Origin[];
  /** Origins that will never write again, because their regions were wiped or removed. */
  readonly retired: readonly Origin[];
  /**
   * Origins of the write regions. With several, also those that were write regions until their removal began.
   */
  readonly writers: readonly Origin[];
  /** With several write regions: all that share the bound K, including those that are joining or offline. */
  readonly sharers?: readonly Origin[];
  /** At Strong: the regions that must hold a write before it is acknowledged, and that set's version. */
  readonly quorum: { readonly epoch: number; readonly origins: readonly Origin[] };
  /**
   * Whether the write region has yet to record which writes of its lost predecessor are cancelled (*fenced*).
   * That might cancel a write committed now.
   */
  readonly isFenceDue?: boolean;
}

/** What the parts of `Levels` read of their region. */
export interface LevelContext {
  readonly self: Origin;
  readonly table: PartitionTable;
  readonly reports: Reports;
  readonly demand: () => LevelDemand;
  readonly revision: () => number;
  /** On the monotonic clock. */
  readonly nowMs: () => number;
  /** Whether this region takes writes, and knows every write that it has ever acknowledged. */
  readonly isWriter: () => boolean;
  /** False while another node may have taken this one's place. */
  readonly mayVouch: () => boolean;
}
