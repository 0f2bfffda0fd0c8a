/**
 * Replication between regions: log streaming, causal delivery, relaying, and the leases and commit tracking
 * that the consistency levels need. The module makes no decision about items.
 *
 * Every region must get every write after the writes that it depends on, over links that lose, repeat,
 * reorder and delay frames. Regions order their logs differently, so no log position is shared. Instead a
 * *puller* sends its version vectors to a *replication source*, which streams the entries that the puller
 * lacks. After any failure the session is dropped, and a new one starts from the vectors. A puller normally
 * asks each source only for that source's own writes, and asks all sources for those of a region that it
 * cannot reach.
 *
 * Pullers also report what they hold durably. Those reports tell the write region when a Strong write is
 * committed, and how far a region lags, which paces the writers. At Strong and BoundedStaleness a region
 * reads locally only under a lease, which it requests in its heartbeat (the `ask` message, or *question*).
 *
 * - `pull` has both ends of a session, and the buffers that put entries into causal order.
 * - `consistency` has the commit point, the quorum set, the staleness bound and the read leases.
 * - `transport` has the frame format, flow control, bulk transfers and link fault injection.
 *
 * Rejected: positions in the source's log would save a vector for each partition and session, but work with
 * only one log engine, and a region that lost its disk has none. Always relaying all writes would send each
 * entry over every link.
 *
 * Read `replication.ts` first, then `transport/wire.ts` and `consistency/levels.ts`.
 */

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
export { WritePacer } from './write-pacer.ts';
