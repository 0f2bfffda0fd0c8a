/** Replication between regions: log streaming, causal delivery, relaying and link fault injection. */

export { assumedMs, STRONG_LEASE_MS } from './consistency/lease-terms.ts';
export type { LevelDemand } from './consistency/level-context.ts';
export { Levels } from './consistency/levels.ts';
export type { Member } from './pull/pull-link.ts';
export { DiskOutdatedError } from './pull/sent-watermarks.ts';
export { type Replication, startReplication } from './replication.ts';
export {
  LinkConditions,
  type LinkConditionsOptions,
  type LinkFault,
  type ListedLinkFault,
} from './transport/links.ts';
export { TransferClient, TransferError } from './transport/transfer.ts';
