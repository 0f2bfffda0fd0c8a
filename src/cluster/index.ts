/** Regions as nodes: independent ones on PostgreSQL and etcd, or children of `orrery start` on files. */

export { ClusterNode } from './cluster-node.ts';
export { COORDINATOR_LEASE_MS } from './coordinator.ts';
export { LocalCluster } from './local/local-cluster.ts';
export { remoteHome } from './logs/log-home.ts';
export { MachineDeployment } from './machine/machine-deployment.ts';
export { createNodeManagement } from './node-management.ts';
export { CALLS_SERVICE, Peers, serveCalls } from './peers.ts';
export { NodeShards } from './routing/node-shards.ts';
export { ServiceNetwork } from './routing/service-network.ts';
export { askCoordinator } from './setup/admin-client.ts';
export { renewCredentials } from './setup/credentials.ts';
export { engineWarnings } from './setup/engine-watch.ts';
export { initCluster } from './setup/init-cluster.ts';
export { startNode } from './setup/start-node.ts';
export { isSettled } from './shard-balancer.ts';
