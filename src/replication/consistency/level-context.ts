import type { Origin } from '../../causality/index.ts';
import type { PartitionTable } from '../../partition/index.ts';
import type { Reports } from '../pull/reports.ts';

/** What the account demands of its regions. */
export interface LevelDemand {
  readonly kind: 'none' | 'bounded' | 'strong';
  readonly operationsMax: number;
  readonly lagMsMax: number;
  /** Origins of the regions that do their part. */
  readonly members: readonly Origin[];
  /** Origins of all regions, those included that are away or have yet to join. */
  readonly everybody: readonly Origin[];
  /** Origins of regions that were declared lost, though they may come back. */
  readonly offline: readonly Origin[];
  /** Origins of storage lives that ended. */
  readonly retired: readonly Origin[];
  /** Origins of the regions that take writes; of several, also those that did until their removal began. */
  readonly writers: readonly Origin[];
  /** Of several write regions: all that share K, also those that are joining or offline. */
  readonly sharers?: readonly Origin[];
  readonly quorum: { readonly epoch: number; readonly origins: readonly Origin[] };
  /** The write region has yet to fence its predecessor: a write committed now might be fenced then. */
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
