/**
 * A node's part in one account. A *node* is a process of a cluster, and belongs to one region. It has one
 * `AccountNode` for the default account, and one for each further account (*tenant*).
 *
 * This class connects the parts:
 * - the link to the *coordinator*, the node that leads the account's directory, which keeps this node's copy
 *   of the account current;
 * - `members`, the list of the other nodes and of the shards that they lead;
 * - `shards`, the groups of partitions that this node leads or follows;
 * - `router`, which serves a client here or passes it to a leader, and the handlers of other nodes' calls.
 *
 * Four times a second, `#reconcile` opens and closes shards to match the account and the placement. A
 * region's *origin* is its replica id. A wiped region gets a new one, and so new logs.
 */

import {
  type AccountState,
  clusterVersionOf,
  DEFAULT_LOG_GROUP,
  type Directory,
  DirectoryReplica,
  findRegion,
  hasShard,
  isGone,
  logGroupsOf,
  servingRegions,
  shardCountOf,
  shardLogOf,
  writeRegionFor,
} from '../account/index.ts';
import type { Origin } from '../causality/index.ts';
import { UnservedRequests } from '../engine/index.ts';
import { SlowLog } from '../monitor/index.ts';
import { AccountAccess } from '../region/index.ts';
import type { Channel, Network, NetworkListener } from '../runtime/index.ts';
import type { AccountLink } from './account-link.ts';
import type { AccountNodeOptions } from './account-node-options.ts';
import { ClusterError, problemReporter, reasonOf } from './cluster-error.ts';
import type { AccountSeat, ManagementFlags } from './control/account-term.ts';
import { CoordinatorLink } from './coordinator-link.ts';
import { eraseWiped } from './logs/erase-origin.ts';
import { demandWitness, homeIn, PROBE_TIMEOUT_MS, probeGroups } from './logs/log-groups.ts';
import { streamOf } from './logs/log-home.ts';
import { LoggedValue } from './logs/logged-value.ts';
import { RetiredLogs } from './logs/retired-logs.ts';
import { Loop } from './loop.ts';
import { Members } from './members.ts';
import type { Member } from './membership/member.ts';
import { ownRecord } from './membership/own-record.ts';
import { PeerWatch } from './membership/peer-watch.ts';
import { NodeFaults } from './node-faults.ts';
import { CALLS_SERVICE, type NodeHandlers, Peers, serveCalls } from './peers.ts';
import { canRead, demandVersion, isOutdated, readableAccount, refuseOutdated } from './release-gate.ts';
import { RegionApiNodes } from './routing/api-nodes.ts';
import { ClientRouter } from './routing/client-router.ts';
import { NodeShards } from './routing/node-shards.ts';
import { regionEndpoints } from './routing/region-endpoints.ts';
import { TUNNEL_SERVICE } from './routing/tunnel.ts';
import { Shard, type SharedRegionOptions } from './shard.ts';
import { ShardBalancer } from './shard-balancer.ts';
import { ShardSelection } from './shard-selection.ts';
import { collectedHorizons } from './standby.ts';
import { FIXED_PLACEMENT } from './supervision.ts';

const RECONCILE_MS = 250;
/** After a tenant's failure on this node, its standbys get this long to take over. */
const RETRY_MS = 10_000;

/** Each account has its own channels, so one that hangs or floods them does not fail another's calls. */
export class AccountNode {
  readonly peers: Peers;
  readonly members: Members;
  readonly router: ClientRouter;
  readonly unserved = new UnservedRequests();
  /** The shards that the node holds, or watches while they are vacant. */
  readonly shards = new Map<number, Shard>();
  readonly seat: AccountSeat;
  readonly #options: AccountNodeOptions;
  readonly #slowLog: SlowLog;
  readonly #network: Network;
  readonly #listeners: NetworkListener[] = [];
  readonly #link: AccountLink;
  readonly #faults: NodeFaults;
  readonly #loop: Loop;
  readonly #placement: NodeShards;
  readonly #apiNodes: RegionApiNodes;
  readonly #balancer: ShardBalancer;
  readonly #retiredLogs: RetiredLogs;
  #directory: Directory | undefined;
  #access: AccountAccess | undefined;
  /** Settles when the shards that were closed last have stopped. */
  #closing: Promise<unknown> = Promise.resolve();
  #selection: ShardSelection | undefined;
  #origin: Origin | undefined;
  #retryAtMs = Number.NEGATIVE_INFINITY;

  /** Does not wait for the coordinator, logs or other nodes. The node answers calls after `listen`. */
  static async open(options: AccountNodeOptions): Promise<AccountNode> {
    const { log } = options;
    const copy = await readableAccount(log);
    return new AccountNode(options, copy, await LoggedValue.open<readonly Member[]>(log, []));
  }

  private constructor(
    options: AccountNodeOptions,
    copy: AccountState | undefined,
    saved: LoggedValue<readonly Member[]>,
  ) {
    const { address, management, supervision } = options;
    const { runtime, logger, region, network, keys, settings } = options.shared;
    this.#options = options;
    this.#slowLog = new SlowLog(runtime, settings);
    this.#network = network;
    const isSupervised = supervision !== undefined;
    const watch = isSupervised ? undefined : this.#createWatch();
    const hasOlderPeers = () => !isSupervised && clusterVersionOf(this.account ?? {}) < 2;
    this.peers = new Peers(runtime, network, { isBatching: isSupervised, hasOlderPeers, watch });
    const common = { runtime, logger, network, peers: this.peers };
    const members = this.#createMembers(saved);
    this.members = members;
    const isAllowed = management.allowFaults;
    const faults = new NodeFaults({
      runtime,
      region,
      members,
      isAllowed,
      ...(supervision && { latencyMs: supervision.latencyMs }),
      onChange: () => this.#faultsChanged(),
      claim: async (id) =>
        this.coordinator !== undefined && this.peers.call(this.coordinator, 'claimFault', id),
    });
    this.#faults = faults;
    this.#balancer = new ShardBalancer({ runtime, logger, region, address, members, shards: this.shards });
    const isTenant = options.streamPrefix !== undefined;
    this.seat = {
      ...common,
      members,
      address,
      faults,
      keys,
      settings,
      management,
      isTenant,
      canGrow: options.canGrow,
    };
    const account = copy && new DirectoryReplica(options.log, copy);
    this.#link =
      supervision?.link ?? new CoordinatorLink({ ...options, ...common, members, faults, account });
    this.#placement = new NodeShards({
      ...common,
      region,
      address,
      members,
      faults,
      shards: this.shards,
      account: () => this.account,
    });
    this.#apiNodes = new RegionApiNodes({
      ...common,
      address,
      shards: this.#placement,
      account: () => this.account,
    });
    this.router = new ClientRouter({
      ...common,
      network: watch?.network(network) ?? network,
      region,
      apiPorts: options.apiPorts,
      unserved: this.unserved,
      account: () => this.account,
      shard: () => this.#placement.front(),
      leader: () => this.#placement.firstLeader(),
      writer: () => (this.writesElsewhere ? this.#firstRegionLeader() : undefined),
      runsApis: (node) => this.#apiNodes.all().includes(node),
      isGone: () => this.account !== undefined && isGone(this.account, region),
    });
    const report = supervision?.onProblem ?? problemReporter(logger, 'node');
    const erasing = { ...options, isStopped: () => this.#loop.isStopped };
    this.#retiredLogs = new RetiredLogs(erasing, problemReporter(logger, 'removed shards'));
    this.#loop = new Loop(runtime, RECONCILE_MS, () => this.#reconcile(), report);
  }

  /** The node's copy of the directory. Undefined, so that the node serves nothing, if missing or outdated. */
  get directory(): Directory | undefined {
    const copy = this.#link.account;
    // The cluster version never falls, so check it only until the copy is accepted.
    if (this.#directory === undefined && copy !== undefined && !isOutdated(copy.state))
      this.#directory = copy;
    return this.#directory;
  }

  /** The account on the node's disk, even an outdated one. */
  get storedAccount(): AccountState | undefined {
    return this.#link.account?.state;
  }

  get account(): AccountState | undefined {
    return this.directory?.state;
  }

  get management(): ManagementFlags {
    return this.#options.management;
  }

  /** The keys and access settings in the node's copy of the account. */
  get access(): AccountAccess | undefined {
    const { directory } = this;
    this.#access ??= directory && new AccountAccess({ ...this.#options.shared, directory });
    return this.#access;
  }

  /** The coordinator's address, as far as it is known. */
  get coordinator(): string | undefined {
    return this.#options.coordinator();
  }

  /** Whether the coordinator has lately answered this node's heartbeat. */
  get isCoordinated(): boolean {
    return this.#link.isAnswered === true;
  }

  /** Whether the node serves clients, itself or through a leader. */
  get isReady(): boolean {
    if (this.#faults.isPaused) return false;
    const record = this.account && findRegion(this.account, this.#options.shared.region);
    return record !== undefined && record.phase === undefined && this.router.apis() !== undefined;
  }

  /** Whether the account's writes go to another region. */
  get writesElsewhere(): boolean {
    const { account } = this;
    const { region } = this.#options.shared;
    return account !== undefined && (isGone(account, region) || writeRegionFor(account, region) !== region);
  }

  #firstRegionLeader(): string | undefined {
    const [first] = this.account === undefined ? [] : servingRegions(this.account);
    return this.members.leaderOf(first?.origin, 0)?.address;
  }

  /** Answers the calls of other nodes, and the connections that they pass on. `roles` adds further calls. */
  async listen(roles: Partial<NodeHandlers>): Promise<void> {
    const { address, shared } = this.#options;
    const handlers = this.#handlers(roles);
    const warn = (line: string) => shared.logger.warn(line);
    const serve = (channel: Channel) => serveCalls(shared.runtime, channel, handlers, warn);
    this.#listeners.push(
      await this.#network.listen(`${address}/${CALLS_SERVICE}`, serve),
      await this.#network.listen(`${address}/${TUNNEL_SERVICE}`, this.router.serveConnection),
    );
  }

  /** Hands its shards to other nodes, with a flush unless there is a `failure`. It still answers calls. */
  async stop(failure?: unknown): Promise<void> {
    this.members.retire();
    await this.#loop.stop();
    await Promise.all([this.#closeShards(failure), this.#link.close(), this.#retiredLogs.settled()]);
  }

  /** Ends the node's outgoing calls. Call it after `stop`. */
  disconnect(): void {
    this.members.stop();
    this.peers.close();
  }

  /** Drops the channels of other nodes, for an account that ends before the process does. */
  async unlisten(): Promise<void> {
    await Promise.all(this.#listeners.map((listener) => listener.close()));
  }

  #createWatch(): PeerWatch {
    return new PeerWatch({
      runtime: this.#options.shared.runtime,
      onSilence: (address) => this.members.check(address, false),
      onFailure: (address) => this.members.check(address, true),
    });
  }

  #createMembers(saved: LoggedValue<readonly Member[]>): Members {
    const { shared, address, supervision } = this.#options;
    return new Members({
      ...shared,
      peers: this.peers,
      address,
      saved,
      isSupervised: supervision !== undefined,
      self: () => ownRecord(this.#options, this.#origin ?? 0, this.shards, this.#balancer.holdings()),
      admits: (member) => canRead(this.account, clusterVersionOf(member)),
      hasAccount: () => this.account !== undefined,
      onChange: () => this.#membersChanged(),
    });
  }

  #handlers(roles: Partial<NodeHandlers>): Partial<NodeHandlers> {
    const leased = (shard: number) => this.shards.get(shard)?.leased;
    return {
      ...roles,
      backup: ({ shard, request }) => leased(shard)?.region?.storage?.backup(request),
      load: (load) => leased(0)?.load(load),
      request: this.router.serveRequest,
      operate: this.#placement.serve,
      askApi: this.#apiNodes.serve,
      gossip: (caller) => {
        this.members.hear(caller);
        demandVersion(this.account, clusterVersionOf(caller));
        return this.members.own();
      },
      list: (call) => {
        demandVersion(this.account, clusterVersionOf(call.registrar));
        return this.members.takeList(call);
      },
      status: (shard) => leased(shard)?.status(),
      metrics: (shard) => this.shards.get(shard)?.metrics(),
      fill: (shard) => leased(shard)?.fill(),
      takeUnserved: (withLatencies) => ({
        ...this.unserved.take(),
        ...(withLatencies && { latencies: this.#slowLog.latencies.take() }),
      }),
      slowOperations: () => this.#slowLog.list(),
      costs: (mode) => this.#slowLog.costs?.take(mode),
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
        this.#faults.apply(plan);
        await this.#closing;
      },
      probeGroups: (only) => probeGroups(this.#options, only),
      isReady: () => this.isReady,
      hasRevision: (revision) =>
        [...this.shards.values()].every(({ term }) => !term || term.account.state.revision >= revision),
    };
  }

  #membersChanged(): void {
    this.#apiNodes.noteLeaders();
    for (const { term } of this.shards.values()) term?.local.region?.membersChanged();
    for (const shard of this.shards.values()) shard.noteLeaders();
    this.#options.onRouteChange?.();
  }

  #faultsChanged(): void {
    if (this.#faults.isKilled) void this.#closeShards(new ClusterError('a fault has killed the region'));
    for (const shard of this.shards.values()) shard.applyPause();
    this.#loop.wake();
  }

  /** Ends the process for the default account. For a tenant, only stops its shards here for a while. */
  readonly #fail = (reason: unknown): void => {
    const { runtime, logger } = this.#options.shared;
    if (!this.seat.isTenant) {
      this.#options.onFatal(reason);
      return;
    }
    logger.error(
      `its shards on this node stop: ${reason instanceof Error ? reason.stack : reasonOf(reason)}`,
    );
    this.#retryAtMs = runtime.monotonicMs() + RETRY_MS;
    void this.#closeShards(reason);
  };

  /** Opens and closes shards to match the region's origin and the placement. */
  async #reconcile(): Promise<void> {
    const { shared, supervision } = this.#options;
    const account = this.directory;
    if (account === undefined) return refuseOutdated(this.members.live());
    await this.#closing;
    const origin = findRegion(account.state, shared.region)?.origin;
    if (origin !== this.#origin) await this.#closeShards();
    this.#origin = origin;
    if (origin === undefined && this.seat.isTenant) return;
    if (origin === undefined)
      throw new ClusterError(`the account has no region '${shared.region}'; see orrery regions add`);
    if (supervision !== undefined) {
      this.#openShard(supervision.shard, origin, account);
      // The supervisor ends the process when the region is wiped or removed.
      void this.#loop.stop();
      return;
    }
    if (this.shards.size === 0 && account.state.wiped?.includes(shared.region))
      await eraseWiped({ ...this.#options, isStopped: () => this.#loop.isStopped }, account.state);
    if (this.#faults.isKilled || shared.runtime.monotonicMs() < this.#retryAtMs) return;
    await this.#followPlacement(origin, account);
  }

  async #followPlacement(origin: Origin, account: Directory): Promise<void> {
    const { shared, data, dropStore, streamPrefix = '' } = this.#options;
    const { shards } = this;
    const { state } = account;
    const retired = [...shards].flatMap(([number, { log }]) => (hasShard(state, log) ? [] : number));
    if (retired.length > 0) return this.#release(retired);
    this.#retiredLogs.sweep(state, origin);
    const hasLeader = (number: number) => this.members.leaderOf(origin, number) !== undefined;
    this.#balancer.rebalance(logGroupsOf(state), state.keepers);
    this.#selection ??= new ShardSelection({ ...shared, policy: this.#balancer, shards, hasLeader });
    const { open, close, leftovers } = this.#selection.review(shardCountOf(state));
    for (const number of open) this.#openShard(number, origin, account);
    this.#release(close);
    for (const number of leftovers)
      await dropStore(`${data}/${streamPrefix}${streamOf(origin, shardLogOf(state, number))}/store`);
  }

  #release(numbers: readonly number[]): void {
    const closing = numbers.map((number) => this.shards.get(number)?.close());
    this.#closing = Promise.allSettled([this.#closing, ...closing]).then(() => undefined);
    for (const number of numbers) this.shards.delete(number);
    this.#options.memory.hold(this, this.#balancer.heldCount());
  }

  #openShard(number: number, origin: Origin, account: Directory): void {
    const { data, logHealthOf, supervision, streamPrefix = '' } = this.#options;
    const stream = streamPrefix + streamOf(origin, shardLogOf(account.state, number));
    const group = account.state.shards?.[number]?.logGroup ?? DEFAULT_LOG_GROUP;
    const shard = new Shard({
      ...this.#options,
      shared: { ...this.#sharedOptions(), logHealth: logHealthOf?.(group) },
      number,
      origin,
      account,
      writeLease: this.#link.lease,
      transport: this.#placement,
      policy: supervision === undefined ? this.#balancer : FIXED_PLACEMENT,
      data,
      root: supervision?.root ?? `${data}/${stream}`,
      home: homeIn(this.#options, group, stream),
      members: this.members,
      peers: this.peers,
      faults: this.#faults,
      onFatal: this.#fail,
      bind: async (identity) => {
        await this.#demandWitness(group);
        if (this.coordinator === undefined) throw new ClusterError('a new log needs the coordinator');
        await this.peers.call(this.coordinator, 'bind', { stream, identity });
      },
    });
    this.shards.set(number, shard);
  }

  #demandWitness(group: string): Promise<void> {
    const { address, shared } = this.#options;
    const others = this.members
      .live()
      .filter((one) => one.region === shared.region && one.address !== address);
    return demandWitness(this.#options, group, others, (other) =>
      this.peers.call(other, 'probeGroups', group, PROBE_TIMEOUT_MS),
    );
  }

  async #closeShards(failure?: unknown): Promise<void> {
    const shards = [...this.shards];
    this.#balancer.pause();
    this.#selection = undefined;
    const closing = Promise.allSettled([this.#closing, ...shards.map(([, shard]) => shard.close(failure))]);
    this.#closing = closing.then(() => {
      for (const [number, shard] of shards) if (this.shards.get(number) === shard) this.shards.delete(number);
      this.#options.memory.hold(this, this.#balancer.heldCount());
    });
    await this.#closing;
  }

  #sharedOptions(): SharedRegionOptions {
    return {
      ...this.#options.shared,
      network: this.#faults.network(this.#network),
      unserved: this.unserved,
      slowLog: this.#slowLog,
      requestFaults: this.#faults.requests,
      ...regionEndpoints(this.members, () => this.account, this.#options.endpoints, this.#faults),
      // On one machine, a region's first process has all connections.
      apiNodes: this.#options.supervision === undefined ? this.#apiNodes : undefined,
      regionsInProcess: () => 1,
      ...this.#options.supervision?.shared,
    };
  }
}
