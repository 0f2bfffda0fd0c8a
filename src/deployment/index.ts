/** The regions of an account on one machine: their processes, shards, joins and failovers. */

export {
  type ApiListeners,
  type ApiListenOptions,
  type ApiPorts,
  type ApiTarget,
  listenApis,
  proxyApis,
} from './api-listeners.ts';
export { AutomaticFailover } from './automatic-failover.ts';
export { endpointsFor, urlHost } from './endpoints.ts';
export { FaultRegistry, type ListedFault } from './fault-registry.ts';
export { latencyOf } from './latency.ts';
export { BODY_BYTES_MAX } from './limits.ts';
export { LocalDeployment, type RegionListening } from './local-deployment.ts';
export { createLogger } from './logging.ts';
export { ProcessDeployment } from './process-deployment.ts';
export { RegionChanges, type RegionHosts } from './region-changes.ts';
export { runRegionProcess } from './region-process.ts';
export { combineStatus } from './shards/combine.ts';
export { MetricsSum } from './shards/metrics-sum.ts';
export { type Placement, placementId, placeShards } from './shards/placement.ts';
export { ShardBackup } from './shards/shard-backup.ts';
export { ShardRegion } from './shards/shard-region.ts';
export { waitAtMost } from './start-timeout.ts';
