import { type AccountState, findRegion, shardCountOf } from '../../account/index.ts';
import {
  isReadOperation,
  type ShardCall,
  type ShardOutcome,
  type ShardTransport,
} from '../../engine/index.ts';
import type { Progress } from '../../region/index.ts';
import { NoResponseError } from '../../runtime/index.ts';
import type { Members } from '../members.ts';
import type { NodeFaults } from '../node-faults.ts';
import type { Peers } from '../peers.ts';
import type { Shard } from '../shard.ts';
import { type PendingCalls, RELAY_TIMEOUT_MS } from './pending-calls.ts';

export interface NodeShardsOptions {
  readonly region: string;
  readonly address: string;
  readonly members: Members;
  readonly peers: Peers;
  readonly faults: NodeFaults;
  readonly shards: ReadonlyMap<number, Shard>;
  readonly account: () => AccountState | undefined;
  readonly calls: PendingCalls;
  /** See Detour.avoids. */
  readonly avoids: (shard: number) => boolean;
}

/** Routes calls to the leaders of a region's shards, as this node knows them. */
export class NodeShards implements ShardTransport {
  readonly #options: NodeShardsOptions;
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
    if (leader === undefined || this.#options.faults.isCutFrom(region)) return 'unreached';
    const answer = this.#options.peers
      .call(leader, 'operate', call, RELAY_TIMEOUT_MS)
      .catch((error): ShardOutcome => (error instanceof NoResponseError ? 'unknown' : 'unreached'));
    // A leader that hands its shard over still answers the writes that it has taken.
    const isReplaced = () =>
      (this.#leaderOf(region, call.shard) ?? leader) !== leader &&
      (isReadOperation(call.name) || this.#options.members.isDeposed(leader));
    return (await this.#options.calls.watch(answer, isReplaced)) ?? 'unknown';
  }

  readonly serve = async (call: ShardCall): Promise<ShardOutcome> =>
    this.#options.shards.get(call.shard)?.term?.shard.serve(call) ?? 'unreached';

  /** The writes that a shard's leader has; undefined if none answers. */
  readonly status = async (region: string, shard: number): Promise<Progress | undefined> => {
    const leader = this.#leaderOf(region, shard);
    if (leader === undefined || this.#options.faults.isCutFrom(region)) return undefined;
    return this.#options.peers.call(leader, 'status', shard).catch(() => undefined);
  };

  /** The shard whose APIs serve this node's clients. It rarely changes, which keeps their connections. */
  front(): Shard | undefined {
    const { shards } = this.#options;
    if (this.#count === 1) return shards.get(0);
    const isFit = (number: number) => shards.get(number)?.term !== undefined && this.#isOnline(number);
    const stays = (number: number) => isFit(number) && shards.get(number)?.isResigning === false;
    if (!stays(this.#front)) {
      const fit = [...shards.keys()].filter(isFit);
      this.#front = fit.find(stays) ?? (isFit(this.#front) ? this.#front : (fit[0] ?? -1));
    }
    return shards.get(this.#front);
  }

  /** The leader of the region's lowest shard that keeps one, unless that is this node. */
  firstLeader({ orResigning = false } = {}): string | undefined {
    const { region, address, members } = this.#options;
    let resigning: string | undefined;
    for (let number = 0; number < this.#count; number++) {
      const leader = this.#isOnline(number) ? this.#leaderOf(region, number) : undefined;
      if (leader === undefined) continue;
      const other = leader === address ? undefined : leader;
      if (!members.isResigning(this.#originOf(region), number)) return other;
      resigning ??= other;
    }
    return orResigning ? resigning : undefined;
  }

  /** The nodes that lead a shard of the region, in the order of their lowest shards. */
  leaders(): string[] {
    const found = new Set<string>();
    for (let number = 0; number < this.#count; number++) {
      const leader = this.#isOnline(number) ? this.#leaderOf(this.#options.region, number) : undefined;
      if (leader !== undefined) found.add(leader);
    }
    return [...found];
  }

  get #count(): number {
    const account = this.#options.account();
    return account === undefined ? 0 : shardCountOf(account);
  }

  #isOnline(shard: number): boolean {
    const { account, region, avoids } = this.#options;
    return !avoids(shard) && account()?.shards?.[shard]?.phases[this.#originOf(region) ?? 0] === undefined;
  }

  #leaderOf(region: string, shard: number): string | undefined {
    return this.#options.members.leaderOf(this.#originOf(region), shard)?.address;
  }

  #originOf(region: string) {
    const account = this.#options.account();
    return account && findRegion(account, region)?.origin;
  }
}
