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
 * Four times a second, `HeldShards` opens and closes shards to match the account and the placement.
 */

import {
  type AccountState,
  clusterVersionOf,
  type Directory,
  DirectoryReplica,
  findRegion,
  isGone,
  shardNumbers,
  writeRegionFor,
  writeRegions,
} from '../account/index.ts';
import { SlowLog } from '../monitor/index.ts';
import { AccountAccess } from '../region/index.ts';
import type { Channel, Network, NetworkListener } from '../runtime/index.ts';
import type { AccountLink } from './account-link.ts';
import type { AccountNodeOptions } from './account-node-options.ts';
import { problemReporter } from './cluster-error.ts';
import type { AccountSeat, ManagementFlags } from './control/account-term.ts';
import { CoordinatorLink } from './coordinator-link.ts';
import { HeldShards } from './held-shards.ts';
import { LoggedValue } from './logs/logged-value.ts';
import { Loop } from './loop.ts';
import { Members } from './members.ts';
import type { Member } from './membership/member.ts';
import { announcedPorts } from './membership/own-record.ts';
import { PeerWatch } from './membership/peer-watch.ts';
import { NodeFaults } from './node-faults.ts';
import { nodeHandlers } from './node-handlers.ts';
import { CALLS_SERVICE, type NodeHandlers, Peers, serveCalls } from './peers.ts';
import { canRead, isOutdated, readableAccount } from './release-gate.ts';
import { RegionApiNodes } from './routing/api-nodes.ts';
import { ClientRouter } from './routing/client-router.ts';
import { Detour } from './routing/detour.ts';
import { NodeShards } from './routing/node-shards.ts';
import { PendingCalls } from './routing/pending-calls.ts';
import { regionEndpoints, standInTest } from './routing/region-endpoints.ts';
import { ReturnCheck } from './routing/return-check.ts';
import { TUNNEL_SERVICE } from './routing/tunnel.ts';
import type { Shard } from './shard.ts';
import type { SharedRegionOptions } from './shard-options.ts';

const RECONCILE_MS = 250;
/** Each account has its own channels, so one that hangs or floods them does not fail another's calls. */
export class AccountNode {
  readonly peers: Peers;
  readonly members: Members;
  readonly router: ClientRouter;
  readonly slowLog: SlowLog;
  /** The shards that the node holds, or watches while they are vacant. */
  readonly shards = new Map<number, Shard>();
  readonly seat: AccountSeat;
  readonly standsInForLiveRegion: ReturnType<typeof standInTest>;
  readonly #options: AccountNodeOptions;
  readonly #listeners: NetworkListener[] = [];
  readonly #link: AccountLink;
  readonly #faults: NodeFaults;
  readonly #loop: Loop;
  readonly #placement: NodeShards;
  readonly #apiNodes: RegionApiNodes;
  readonly #held: HeldShards;
  readonly #return: ReturnCheck;
  readonly #detour: Detour;
  readonly #calls = new PendingCalls();
  readonly #routeLoop: Loop | undefined;
  #directory: Directory | undefined;
  /** The region to which the global Cassandra port leads, if this one takes no writes. */
  #writeRegion: string | undefined;
  #access: AccountAccess | undefined;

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
    const { address, management, supervision, canGrow } = options;
    const { runtime, logger, region, network, keys, settings } = options.shared;
    this.#options = options;
    this.slowLog = new SlowLog(runtime, settings);
    const isSupervised = supervision !== undefined;
    const onSilence = (node: string) => this.members.check(node, false);
    const onFailure = (node: string) => this.members.check(node, true);
    const watch = isSupervised ? undefined : new PeerWatch({ runtime, onSilence, onFailure });
    this.peers = new Peers(runtime, network, { isBatching: isSupervised, watch });
    const common = { runtime, logger, network, peers: this.peers };
    const members = this.#createMembers(saved);
    this.members = members;
    this.standsInForLiveRegion = standInTest(region, members, () => this.account, options.endpoints);
    const isAllowed = management.allowFaults;
    const faults = new NodeFaults({
      runtime,
      region,
      members,
      isAllowed,
      ...(supervision && { latencyMs: supervision.latencyMs }),
      onChange: () => {
        this.#held.applyFaults();
        this.#loop.wake();
      },
      claim: async (id) =>
        this.coordinator !== undefined && this.peers.call(this.coordinator, 'claimFault', id),
    });
    this.#faults = faults;
    this.#held = new HeldShards(options, this.shards, {
      members,
      peers: this.peers,
      faults,
      shardOptions: () => ({
        shared: this.#sharedOptions(),
        writeLease: this.#link.lease,
        transport: this.#placement,
        extraMs: () => this.#detour.extraMs,
      }),
      stop: () => void this.#loop.stop(),
      isStopped: () => this.#loop.isStopped,
    });
    const isTenant = options.streamPrefix !== undefined;
    this.seat = { ...common, members, address, faults, keys, settings, management, isTenant, canGrow };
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
      calls: this.#calls,
      avoids: (shard) => this.#detour.avoids(shard),
    });
    const progress = this.#placement.status;
    this.#return = new ReturnCheck({ region, progress });
    this.#detour = new Detour({ runtime, region, members, faults, progress, account: () => this.account });
    this.#apiNodes = new RegionApiNodes({
      ...common,
      region,
      address,
      members,
      calls: this.#calls,
      shards: this.#placement,
      account: () => this.account,
    });
    this.router = this.#createRouter(watch?.network(network) ?? network);
    const report = supervision?.onProblem ?? problemReporter(logger, 'node');
    this.#loop = new Loop(runtime, RECONCILE_MS, () => this.#held.reconcile(this.directory), report);
    // A supervised node has no successor and no lease, so its clients never wait or go elsewhere.
    const review = async () => this.#detour.review() && this.#routeChanged();
    this.#routeLoop = isSupervised ? undefined : new Loop(runtime, RECONCILE_MS, review, () => undefined);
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

  /** Whether the node passes its clients on to another region; see routing/detour.ts. */
  get isAway(): boolean {
    return this.#detour.isAway;
  }

  /** Whether the global name may lead to this node. */
  probeWritable(): boolean {
    const { account } = this;
    const isWritable = this.isReady && !this.writesElsewhere && !this.#detour.isAway;
    if (account !== undefined && isWritable) return this.#return.passes(account);
    this.#return.noteOutage();
    return false;
  }

  /** The node keeps its write region while that one serves: another may lack its clients' writes. */
  #writerLeader(): string | undefined {
    const writers = this.account === undefined ? [] : writeRegions(this.account);
    const leased = writers.flatMap(({ origin }) => this.members.leaseholderOf(origin, 0) ?? []);
    const leaders =
      leased.length > 0 ? leased : writers.flatMap(({ origin }) => this.members.leaderOf(origin, 0) ?? []);
    const leader = leaders.find(({ region }) => region === this.#writeRegion) ?? leaders[0];
    this.#writeRegion = leader?.region;
    return leader?.address;
  }

  /** Whether the node at `address` leads a shard of the region to which the global Cassandra port leads. */
  #writerRunsApis(address: string): boolean {
    const { account } = this;
    if (account === undefined || !this.writesElsewhere) return false;
    return writeRegions(account)
      .filter(({ name }) => name === (this.#writeRegion ?? name))
      .flatMap(({ origin }) => shardNumbers(account).map((shard) => this.members.leaderOf(origin, shard)))
      .some((leader) => leader?.address === address);
  }

  /** Answers the calls of other nodes, and the connections that they pass on. `roles` adds further calls. */
  async listen(roles: Partial<NodeHandlers>): Promise<void> {
    const { address, shared } = this.#options;
    const handlers = {
      ...roles,
      ...nodeHandlers(this, {
        options: this.#options,
        placement: this.#placement,
        apiNodes: this.#apiNodes,
        faults: this.#faults,
        held: this.#held,
      }),
    };
    const warn = (line: string) => shared.logger.warn(line);
    const serve = (channel: Channel) => serveCalls(shared.runtime, channel, handlers, warn);
    this.#listeners.push(
      await shared.network.listen(`${address}/${CALLS_SERVICE}`, serve),
      await shared.network.listen(`${address}/${TUNNEL_SERVICE}`, this.router.serveConnection),
    );
  }

  /** Hands its shards to other nodes, with a flush unless there is a `failure`. It still answers calls. */
  async stop(failure?: unknown): Promise<void> {
    this.members.retire();
    await this.#loop.stop();
    await Promise.all([this.#held.close(failure), this.#link.close(), this.#held.erased()]);
    await this.#apiNodes.depot.close();
  }

  /** Ends the node's outgoing calls. Call it after `stop`. */
  disconnect(): void {
    void this.#routeLoop?.stop();
    this.members.stop();
    this.peers.close();
  }

  /** Drops the channels of other nodes, for an account that ends before the process does. */
  async unlisten(): Promise<void> {
    await Promise.all(this.#listeners.map((listener) => listener.close()));
  }

  #createRouter(network: Network): ClientRouter {
    const { runtime, region } = this.#options.shared;
    return new ClientRouter({
      runtime,
      network,
      peers: this.peers,
      region,
      apiPorts: this.#options.apiPorts,
      announcedPorts: announcedPorts(this.#options),
      counter: this.slowLog.requests,
      detour: this.#detour,
      calls: this.#calls,
      shard: () => this.#placement.front(),
      leader: (choice) => this.#placement.firstLeader(choice),
      writer: () => (this.writesElsewhere ? this.#writerLeader() : undefined),
      runsApis: (node) => this.#apiNodes.all().includes(node),
      writerRunsApis: (node) => this.#writerRunsApis(node),
      isGone: () => this.account !== undefined && isGone(this.account, region),
      hasOtherRegions: () => (this.account?.regions.length ?? 0) > 1,
      clusterVersion: () => clusterVersionOf(this.account ?? {}),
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
      self: () => this.#held.record(),
      admits: (member) => canRead(this.account, clusterVersionOf(member)),
      hasAccount: () => this.account !== undefined,
      onChange: () => this.#membersChanged(),
    });
  }

  #membersChanged(): void {
    if (this.#routeLoop !== undefined) this.#detour.review();
    for (const { term } of this.shards.values()) term?.local.region?.membersChanged();
    for (const shard of this.shards.values()) shard.noteLeaders();
    this.#routeChanged();
  }

  #routeChanged(): void {
    this.#apiNodes.noteLeaders();
    this.#calls.review();
    this.#options.onRouteChange?.();
  }

  #sharedOptions(): SharedRegionOptions {
    return {
      ...this.#options.shared,
      network: this.#faults.network(this.#options.shared.network),
      slowLog: this.slowLog,
      requestFaults: this.#faults.requests,
      ...regionEndpoints(this.members, () => this.account, this.#options.endpoints, this.#faults),
      // On one machine, a region's first process has all connections.
      apiNodes: this.#options.supervision === undefined ? this.#apiNodes : undefined,
      peerLagsMs: () => this.#apiNodes.peerLagsMs(),
      regionsInProcess: () => 1,
      ...this.#options.supervision?.shared,
    };
  }
}
