/** The regions of an account in one process, and the joins, failovers and listeners of every deployment. */

export { ApiConnections, type ApiTarget } from './api-connections.ts';
export {
  type ApiListeners,
  type ApiListenOptions,
  type ApiPorts,
  behindGlobalPorts,
  listenApis,
  proxyApis,
} from './api-listeners.ts';
export { AutomaticFailover } from './automatic-failover.ts';
export { endpointsFor, urlHost } from './endpoints.ts';
export { type FaultEffects, FaultRegistry, type ListedFault } from './fault-registry.ts';
export { listenHttpApi, provesSignIn } from './http-listener.ts';
export { latencyOf } from './latency.ts';
export { BODY_BYTES_MAX } from './limits.ts';
export { LocalDeployment, type RegionListening } from './local-deployment.ts';
export { createLogger, type LoggingOptions } from './logging.ts';
export { RegionChanges, type RegionHosts } from './region-changes.ts';
export { combineStatus } from './shards/combine.ts';
export { MetricsSum } from './shards/metrics-sum.ts';
export { withOrderedRanges, withOwnRanges } from './shards/own-ranges.ts';
export { type Placement, placementId, placeShards } from './shards/placement.ts';
export { SeedingSum } from './shards/seeding-sum.ts';
export { ShardBackup } from './shards/shard-backup.ts';
export { ShardRegion } from './shards/shard-region.ts';
export { SERVER_TIMEOUT_MS, waitAtMost } from './start-timeout.ts';
