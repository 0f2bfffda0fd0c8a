import { type AccountState, findRegion, shardNumbers } from '../../account/index.ts';
import type { ShardCall, ShardOutcome, ShardTransport } from '../../engine/index.ts';
import { NoResponseError, type Runtime } from '../../runtime/index.ts';
import { type Candidate, heirOf, surplusOf } from '../shards/placement.ts';
import { RELAY_TIMEOUT_MS } from './client-router.ts';
import type { Members } from './members.ts';
import type { Peers } from './peers.ts';
import type { Shard } from './shard.ts';

export interface NodeShardsOptions {
  readonly runtime: Runtime;
  readonly region: string;
  readonly address: string;
  readonly members: Members;
  readonly peers: Peers;
  readonly shards: ReadonlyMap<number, Shard>;
  readonly account: () => AccountState | undefined;
}

/** After this time any node claims a vacant shard: its heir may be dead or cut from the log. */
const HEIR_WAIT_MS = 1_000;
/** An imbalance must last this long before a shard moves. */
const SETTLE_MS = 2_000;

/** Where a region's shards are led, as one node sees it: routes calls there, and keeps the nodes balanced. */
export class NodeShards implements ShardTransport {
  readonly #options: NodeShardsOptions;
  #balancedAtMs = 0;
  #front = 0;

  constructor(options: NodeShardsOptions) {
    this.#options = options;
  }

  isLocal(region: string, shard: number): boolean {
    return region === this.#options.region && this.#options.shards.get(shard)?.term !== undefined;
  }

  async send(region: string, call: ShardCall): Promise<ShardOutcome> {
    if (this.isLocal(region, call.shard)) return this.serve(call);
    const leader = this.#leaderOf(region, call.shard);
    if (leader === undefined) return 'unreached';
    return this.#options.peers
      .call(leader, 'operate', call, RELAY_TIMEOUT_MS)
      .catch((error) => (error instanceof NoResponseError ? 'unknown' : 'unreached'));
  }

  readonly serve = async (call: ShardCall): Promise<ShardOutcome> =>
    this.#options.shards.get(call.shard)?.term?.shard.serve(call) ?? 'unreached';

  /** The shard whose APIs serve this node's clients. It rarely changes, which keeps their connections. */
  front(): Shard | undefined {
    const { shards } = this.#options;
    if (shards.size === 1) return shards.get(0);
    const isFit = (number: number) => shards.get(number)?.leased !== undefined && this.#isOnline(number);
    if (!isFit(this.#front)) this.#front = [...shards.keys()].find(isFit) ?? -1;
    return shards.get(this.#front);
  }

  /** The leader of the region's lowest shard that has one, unless that is this node. */
  firstLeader(): string | undefined {
    const { shards, region, address } = this.#options;
    for (const number of shards.keys()) {
      const leader = this.#isOnline(number) ? this.#leaderOf(region, number) : undefined;
      if (leader !== undefined) return leader === address ? undefined : leader;
    }
    return undefined;
  }

  mayClaim(shard: number, vacantMs: number): boolean {
    const { shards, address } = this.#options;
    return shards.size === 1 || vacantMs >= HEIR_WAIT_MS || heirOf(shard, this.#candidates()) === address;
  }

  /** Releases one shard if this node has led too many for a while. */
  rebalance(account: AccountState): void {
    const { runtime, shards, address } = this.#options;
    const surplus = surplusOf(address, this.#candidates(), shardNumbers(account).length);
    const nowMs = runtime.monotonicMs();
    if (surplus !== undefined && nowMs - this.#balancedAtMs < SETTLE_MS) return;
    this.#balancedAtMs = nowMs;
    if (surplus !== undefined) shards.get(surplus)?.resign();
  }

  #candidates(): Candidate[] {
    const { members, region } = this.#options;
    return members
      .live()
      .filter((member) => member.region === region)
      .map(({ address, leads, isWarm = false }) => ({
        address,
        isWarm,
        shards: leads.map(({ shard }) => shard),
      }));
  }

  #isOnline(shard: number): boolean {
    const { account, region } = this.#options;
    return account()?.shards?.[shard]?.phases[this.#originOf(region) ?? 0] === undefined;
  }

  #leaderOf(region: string, shard: number): string | undefined {
    return this.#options.members.leaderOf(this.#originOf(region), shard)?.address;
  }

  #originOf(region: string) {
    const account = this.#options.account();
    return account && findRegion(account, region)?.origin;
  }
}
