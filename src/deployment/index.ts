/**
 * Runs the regions of an account together, and changes their membership while they serve.
 *
 * The account directory decides whether a region may join, leave or become the write region, but it cannot
 * wait. A safe change needs waits between its commands: until the old write region has stopped, or until its
 * successor has all of its writes. This module drives those sequences. It reaches regions only through
 * `RegionHosts`, so the same code serves one process and a cluster. The account state records each step, so a
 * restarted server completes or cancels an interrupted change.
 *
 * - `region-changes.ts` drives additions, removals and failovers, with `succession.ts` to choose a successor,
 *   `role-change.ts` and `deciders/`. `automatic-failover.ts` detects a lost write region.
 * - `local-deployment.ts` runs all regions in one process, with injected faults and latency.
 * - `api-listeners.ts` and `http-listener.ts` open the ports that clients connect to, and `global-route.ts`
 *   chooses the region behind the global ones.
 * - `shards` places shards on nodes, and combines their status, metrics and backups into a region's.
 *
 * Read `region-changes.ts` first, then `local-deployment.ts`.
 */

export type { NamedHome, NamedMerge } from '../account/index.ts';
export { ApiConnections, type ApiTarget, endStale, staysOpen } from './api-connections.ts';
export {
  type ApiListeners,
  type ApiListenOptions,
  type ApiPorts,
  behindGlobalPorts,
  listenApis,
  proxyApis,
} from './api-listeners.ts';
export { AutomaticFailover } from './automatic-failover.ts';
export { needsTls } from './client-rules.ts';
export { DeciderWatch } from './deciders/decider-watch.ts';
export { endpointsFor, regionHostOf, urlHost } from './endpoints.ts';
export { type FaultEffects, FaultRegistry, type ListedFault } from './fault-registry.ts';
export { GlobalRoute, routedRegions } from './global-route.ts';
export { listenHttpApi, listenSql, provesSignIn } from './http-listener.ts';
export { latencyOf } from './latency.ts';
export { BODY_LIMITS } from './limits.ts';
export { LocalDeployment, type RegionListening } from './local-deployment.ts';
export { createLogger, type LoggingOptions } from './logging.ts';
export type { MovePolicy } from './movable-connection.ts';
export { openTelemetry } from './process-telemetry.ts';
export { RegionChanges } from './region-changes.ts';
export type { RegionHosts } from './region-hosts.ts';
export { combineStatus } from './shards/combine.ts';
export { MetricsSum } from './shards/metrics-sum.ts';
export { withOrderedRanges, withOwnRanges } from './shards/own-ranges.ts';
export { type Placement, placementId, placeShards } from './shards/placement.ts';
export { SeedingSum } from './shards/seeding-sum.ts';
export { ShardBackup } from './shards/shard-backup.ts';
export { ShardRegion } from './shards/shard-region.ts';
export { SERVER_TIMEOUT_MS, waitAtMost } from './start-timeout.ts';
