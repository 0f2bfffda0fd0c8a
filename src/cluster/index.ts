/**
 * Runs regions as nodes: independent processes on PostgreSQL and etcd, or children of `orrery start` on
 * files.
 *
 * Any node may crash, hang or be cut off, yet each shard must have at most one writer. Orrery runs no
 * consensus protocol of its own for that. A shard's log lives in a replicated database, and a node becomes
 * its *leader* by claiming it with a compare-and-swap, which fences the previous leader. A *standby* applies
 * the same log to its own store, so that it can take over quickly. The node that leads the account
 * directory's log is the *coordinator*: it grants write leases and drives failovers between regions. What
 * nodes tell each other about leaders is only a hint for routing; the log decides.
 *
 * - `cluster-node.ts` is the process, with an `account-node.ts` for each account.
 * - `shard.ts` campaigns for one shard and leads it. `shard-balancer.ts` decides which node should.
 * - `logs` finds and claims logs, and `membership` spreads the list of live nodes.
 * - `routing` passes clients and calls to the leaders.
 * - `coordinator.ts`, `control` and `tenants` hold what the coordinator runs during its term.
 * - `machine` runs the same nodes under a supervisor, without elections.
 * - `setup` implements `orrery node` and `cluster init`, and `local` implements `cluster up`.
 *
 * Read `cluster-node.ts` first, then `shard.ts` and `coordinator.ts`. Decision 150 has the design.
 */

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
