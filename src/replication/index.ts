/** Replication between regions: log streaming, causal delivery, relaying and link fault injection. */

export { assumedMs, STRONG_LEASE_MS } from './consistency/lease-terms.ts';
export type { LevelDemand } from './consistency/level-context.ts';
export { Levels, type LevelsOptions } from './consistency/levels.ts';
export type { LeaseStatus } from './consistency/read-leases.ts';
export type { Member } from './pull/pull-link.ts';
export type { Lag } from './pull/reports.ts';
export { DiskOutdatedError } from './pull/sent-watermarks.ts';
export { type Replication, startReplication } from './replication.ts';
export type { ReplicationOptions } from './replication-options.ts';
export type { PeerStatus, ReplicationStatus } from './replication-status.ts';
export {
  LinkConditions,
  type LinkConditionsOptions,
  type LinkFault,
  type ListedLinkFault,
} from './transport/links.ts';
export { TransferClient, TransferError } from './transport/transfer.ts';
