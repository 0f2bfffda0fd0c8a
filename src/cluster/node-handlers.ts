/** The answers that every node gives to the calls of other nodes, for one account. */
import { type AccountState, clusterVersionOf } from '../account/index.ts';
import type { RegionMetrics } from '../api/management/index.ts';
import { Histogram } from '../base/index.ts';
import type { SlowLog } from '../monitor/index.ts';
import type { AccountNodeOptions } from './account-node-options.ts';
import type { HeldShards } from './held-shards.ts';
import { probeGroups } from './logs/log-groups.ts';
import type { Members } from './members.ts';
import type { NodeFaults } from './node-faults.ts';
import type { NodeHandlers } from './peers.ts';
import { demandVersion } from './release-gate.ts';
import type { RegionApiNodes } from './routing/api-nodes.ts';
import type { ClientRouter } from './routing/client-router.ts';
import type { NodeShards } from './routing/node-shards.ts';
import type { Shard } from './shard.ts';
import { collectedHorizons } from './standby.ts';

/** The public parts of an `AccountNode`. */
interface Answering {
  readonly members: Members;
  readonly router: ClientRouter;
  readonly slowLog: SlowLog;
  readonly shards: ReadonlyMap<number, Shard>;
  readonly account: AccountState | undefined;
  readonly isReady: boolean;
}

interface HandlerParts {
  readonly options: AccountNodeOptions;
  readonly placement: NodeShards;
  readonly apiNodes: RegionApiNodes;
  readonly faults: NodeFaults;
  readonly held: HeldShards;
}

export function nodeHandlers(node: Answering, parts: HandlerParts): Partial<NodeHandlers> {
  const { options, placement, apiNodes, faults, held } = parts;
  const { slowLog } = node;
  const leased = (shard: number) => node.shards.get(shard)?.leased;
  return {
    backup: ({ shard, request }) => leased(shard)?.region?.storage?.backup(request),
    load: (load) => leased(0)?.load(load),
    countUnreplicated: ({ shard, replicated }) => leased(shard)?.region?.countUnreplicated(replicated),
    request: node.router.serveRequest,
    operate: placement.serve,
    askApi: apiNodes.serve,
    putParcel: apiNodes.depot.servePut,
    takeParcel: apiNodes.depot.serveTake,
    gossip: (caller) => {
      node.members.hear(caller);
      demandVersion(node.account, clusterVersionOf(caller));
      return node.members.own();
    },
    list: (call) => {
      demandVersion(node.account, clusterVersionOf(call.registrar));
      return node.members.takeList(call);
    },
    status: (shard) => leased(shard)?.status(),
    metrics: (shard) => forVersion3(node.shards.get(shard)?.metrics()),
    silences: (shard) => leased(shard)?.region?.silences(),
    fill: (shard) => leased(shard)?.fill(),
    takeCounts: () => {
      const use = options.shared.runtime.resourceUse?.(options.data);
      return slowLog.takeCounts(use && { ...use, node: options.address });
    },
    peerLagsMs: () => [...node.shards.keys()].map((shard) => leased(shard)?.region?.peerLagsMs() ?? {}),
    runningOperations: () => slowLog.running.list(),
    cancelOperation: (id) => slowLog.running.cancel(id),
    slowOperations: () => slowLog.list(),
    costs: (mode) => slowLog.costs?.take(mode),
    horizons: (shard) => {
      const region = leased(shard)?.region;
      return region === undefined ? [] : collectedHorizons(region);
    },
    holdLog: (call) => leased(call.shard)?.region?.storage?.holdLog(call),
    collect: async (shard) => {
      const region = leased(shard)?.region;
      await region?.collect();
      return region !== undefined;
    },
    applyFaults: async (plan) => {
      faults.apply(plan);
      await held.closed();
    },
    probeGroups: (only) => probeGroups(options, only),
    isReady: () => node.isReady,
    hasRevision: (revision) =>
      [...node.shards.values()].every(({ term }) => !term || term.account.state.revision >= revision),
  };
}

/** A coordinator of cluster version 3 adds up these fields, and fails without them. */
function forVersion3(metrics: RegionMetrics | undefined): RegionMetrics | undefined {
  if (metrics === undefined) return undefined;
  const empty = new Histogram([], { isFine: true }).snapshot();
  const containers = metrics.usage.containers.map((one) => ({ ...one, requests: [] }));
  const usage = {
    ...metrics.usage,
    containers,
    rateLimited: 0,
    pointLatencyMs: { read: empty, write: empty },
  };
  const padded = { ...metrics, operations: [], usage };
  return padded;
}
