/**
 * Opens and closes a node's shards of one account, to match the account and the placement. A region's
 * *origin* is its replica id. A wiped region gets a new one, and so new logs.
 */
import {
  DEFAULT_LOG_GROUP,
  type Directory,
  findRegion,
  hasShard,
  logGroupsOf,
  shardCountOf,
  shardLogOf,
} from '../account/index.ts';
import { assert } from '../base/index.ts';
import type { Origin } from '../causality/index.ts';
import type { AccountNodeOptions } from './account-node-options.ts';
import { ClusterError, problemReporter, reasonOf } from './cluster-error.ts';
import { eraseWiped } from './logs/erase-origin.ts';
import { demandWitness, homeIn, PROBE_TIMEOUT_MS } from './logs/log-groups.ts';
import { streamOf } from './logs/log-home.ts';
import { RetiredLogs } from './logs/retired-logs.ts';
import type { Members } from './members.ts';
import type { Member } from './membership/member.ts';
import { ownRecord } from './membership/own-record.ts';
import type { NodeFaults } from './node-faults.ts';
import type { Peers } from './peers.ts';
import { refuseOutdated } from './release-gate.ts';
import { Shard } from './shard.ts';
import { ShardBalancer } from './shard-balancer.ts';
import type { ShardOptions } from './shard-options.ts';
import { ShardSelection } from './shard-selection.ts';
import { FIXED_PLACEMENT } from './supervision.ts';

/** After a tenant's failure on this node, its standbys get this long to take over. */
const RETRY_MS = 10_000;

/** What the shards need of their `AccountNode`. */
interface NodeParts {
  readonly members: Members;
  readonly peers: Peers;
  readonly faults: NodeFaults;
  readonly shardOptions: () => Pick<ShardOptions, 'shared' | 'writeLease' | 'transport' | 'extraMs'>;
  /** Ends the calls of `reconcile`. */
  readonly stop: () => void;
  readonly isStopped: () => boolean;
}

export class HeldShards {
  readonly #options: AccountNodeOptions;
  readonly #parts: NodeParts;
  readonly #shards: Map<number, Shard>;
  readonly #balancer: ShardBalancer;
  readonly #retiredLogs: RetiredLogs;
  #closing: Promise<unknown> = Promise.resolve();
  #selection: ShardSelection | undefined;
  #origin: Origin | undefined;
  #retryAtMs = Number.NEGATIVE_INFINITY;

  /** Only this object changes `shards`. */
  constructor(options: AccountNodeOptions, shards: Map<number, Shard>, parts: NodeParts) {
    const { runtime, logger, region } = options.shared;
    const { members, isStopped } = parts;
    this.#options = options;
    this.#parts = parts;
    this.#shards = shards;
    this.#balancer = new ShardBalancer({
      runtime,
      logger,
      region,
      address: options.address,
      members,
      shards,
    });
    this.#retiredLogs = new RetiredLogs({ ...options, isStopped }, problemReporter(logger, 'removed shards'));
  }

  get #isTenant(): boolean {
    return this.#options.streamPrefix !== undefined;
  }

  /** The node's record, with the shards that it leads and follows. */
  record(): Member {
    return ownRecord(this.#options, this.#origin ?? 0, this.#shards, this.#balancer.holdings());
  }

  /** Settles when the shards that were closed last have stopped. */
  closed(): Promise<unknown> {
    return this.#closing;
  }

  /** Settles when the logs of removed shards are no longer being erased. */
  erased(): Promise<unknown> {
    return this.#retiredLogs.settled();
  }

  /** Kills, pauses or resumes the shards, as the injected faults say. */
  applyFaults(): void {
    if (this.#parts.faults.isKilled) void this.close(new ClusterError('a fault has killed the region'));
    for (const shard of this.#shards.values()) shard.applyPause();
  }

  /** Opens and closes shards to match the region's origin and the placement. */
  async reconcile(account: Directory | undefined): Promise<void> {
    const { shared, supervision } = this.#options;
    if (account === undefined) return refuseOutdated(this.#parts.members.live());
    await this.#closing;
    const origin = findRegion(account.state, shared.region)?.origin;
    if (origin !== this.#origin) await this.close();
    this.#origin = origin;
    if (origin === undefined && this.#isTenant) return;
    if (origin === undefined)
      throw new ClusterError(`the account has no region '${shared.region}'; see orrery regions add`);
    if (supervision !== undefined) {
      this.#openShard(supervision.shard, origin, account);
      // The supervisor ends the process when the region is wiped or removed.
      this.#parts.stop();
      return;
    }
    if (this.#shards.size === 0 && account.state.wiped?.includes(shared.region))
      await eraseWiped({ ...this.#options, isStopped: this.#parts.isStopped }, account.state);
    if (this.#parts.faults.isKilled || shared.runtime.monotonicMs() < this.#retryAtMs) return;
    await this.#followPlacement(origin, account);
  }

  /** Hands the shards to other nodes, with a flush unless there is a `failure`. */
  async close(failure?: unknown): Promise<void> {
    const shards = [...this.#shards];
    this.#balancer.pause();
    this.#selection = undefined;
    const closing = Promise.allSettled([this.#closing, ...shards.map(([, shard]) => shard.close(failure))]);
    this.#closing = closing.then(() => {
      for (const [number, shard] of shards)
        if (this.#shards.get(number) === shard) this.#shards.delete(number);
      this.#options.memory.hold(this, this.#balancer.heldCount());
    });
    await this.#closing;
  }

  /** Ends the process for the default account. For a tenant, only stops its shards here for a while. */
  readonly #fail = (reason: unknown): void => {
    const { runtime, logger } = this.#options.shared;
    if (!this.#isTenant) {
      this.#options.onFatal(reason);
      return;
    }
    logger.error(
      `its shards on this node stop: ${reason instanceof Error ? reason.stack : reasonOf(reason)}`,
    );
    this.#retryAtMs = runtime.monotonicMs() + RETRY_MS;
    void this.close(reason);
  };

  async #followPlacement(origin: Origin, account: Directory): Promise<void> {
    const { shared, data, dropStore, streamPrefix = '' } = this.#options;
    const shards = this.#shards;
    const { state } = account;
    const retired = [...shards].flatMap(([number, { log }]) => (hasShard(state, log) ? [] : number));
    if (retired.length > 0) return this.#release(retired);
    this.#retiredLogs.sweep(state, origin);
    const hasLeader = (number: number) => this.#parts.members.leaseholderOf(origin, number) !== undefined;
    this.#balancer.rebalance(logGroupsOf(state), state.keepers);
    this.#selection ??= new ShardSelection({ ...shared, policy: this.#balancer, shards, hasLeader });
    const { open, close, leftovers } = this.#selection.review(shardCountOf(state));
    assert(!open.some((number) => shards.has(number)), 'a node opens only shards that it does not have');
    for (const number of open) this.#openShard(number, origin, account);
    this.#release(close);
    for (const number of leftovers)
      await dropStore(`${data}/${streamPrefix}${streamOf(origin, shardLogOf(state, number))}/store`);
  }

  #release(numbers: readonly number[]): void {
    const closing = numbers.map((number) => this.#shards.get(number)?.close());
    this.#closing = Promise.allSettled([this.#closing, ...closing]).then(() => undefined);
    for (const number of numbers) this.#shards.delete(number);
    this.#options.memory.hold(this, this.#balancer.heldCount());
  }

  #openShard(number: number, origin: Origin, account: Directory): void {
    const { data, logHealthOf, supervision, streamPrefix = '' } = this.#options;
    const stream = streamPrefix + streamOf(origin, shardLogOf(account.state, number));
    const group = account.state.shards?.[number]?.logGroup ?? DEFAULT_LOG_GROUP;
    const { shared, writeLease, transport, extraMs } = this.#parts.shardOptions();
    const shard = new Shard({
      ...this.#options,
      shared: { ...shared, logHealth: logHealthOf?.(group) },
      number,
      origin,
      account,
      writeLease,
      transport,
      extraMs,
      policy: supervision === undefined ? this.#balancer : FIXED_PLACEMENT,
      data,
      root: supervision?.root ?? `${data}/${stream}`,
      home: homeIn(this.#options, group, stream),
      members: this.#parts.members,
      peers: this.#parts.peers,
      faults: this.#parts.faults,
      onFatal: this.#fail,
      bind: async (identity) => {
        await this.#demandWitness(group);
        const coordinator = this.#options.coordinator();
        if (coordinator === undefined) throw new ClusterError('a new log needs the coordinator');
        await this.#parts.peers.call(coordinator, 'bind', { stream, identity });
      },
    });
    this.#shards.set(number, shard);
  }

  #demandWitness(group: string): Promise<void> {
    const { address, shared } = this.#options;
    const others = this.#parts.members
      .live()
      .filter((one) => one.region === shared.region && one.address !== address);
    return demandWitness(this.#options, group, others, (other) =>
      this.#parts.peers.call(other, 'probeGroups', group, PROBE_TIMEOUT_MS),
    );
  }
}
