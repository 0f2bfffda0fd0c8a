/**
 * Lets the instances of an API on a region's nodes call each other. Every node that leads a shard runs the
 * APIs, and a MongoDB session's state lives on one of them, while its client may connect to any.
 */
import type { AccountState } from '../../account/index.ts';
import type { ApiName, ApiNodes, NodeOutcome } from '../../api/protocol/index.ts';
import { NoResponseError, type Runtime } from '../../runtime/index.ts';
import type { Members } from '../members.ts';
import type { NodeHandlers, Peers } from '../peers.ts';
import { Depot } from './depot.ts';
import type { NodeShards } from './node-shards.ts';
import type { PendingCalls } from './pending-calls.ts';

export interface RegionApiNodesOptions {
  readonly runtime: Runtime;
  readonly region: string;
  readonly address: string;
  readonly peers: Peers;
  readonly members: Pick<Members, 'live' | 'isLeaving' | 'isDeposed'>;
  readonly calls: PendingCalls;
  readonly shards: Pick<NodeShards, 'front' | 'leaders'>;
  readonly account: () => AccountState | undefined;
}

/** A command runs for as long as it makes progress. A call also ends when its node stops answering. */
const CALL_TIMEOUT_MS = 7 * 24 * 3_600_000;
const NONE: readonly string[] = [];

/** The nodes of a region that lead a shard, and so run the APIs. MongoDB's sessions spread over them. */
export class RegionApiNodes implements ApiNodes {
  readonly self: string;
  readonly depot: Depot;
  readonly #options: RegionApiNodesOptions;
  #known: { readonly account: AccountState; readonly all: readonly string[] } | undefined;
  #leaving: readonly string[] | undefined;

  constructor(options: RegionApiNodesOptions) {
    this.self = options.address;
    this.#options = options;
    this.depot = new Depot({ ...options, others: () => this.#others() });
  }

  #others(): string[] {
    const { members, region } = this.#options;
    const others = members.live().filter((node) => node.region === region && node.address !== this.self);
    return others.map(({ address }) => address).sort((a, b) => +members.isLeaving(a) - +members.isLeaving(b));
  }

  all(): readonly string[] {
    const account = this.#options.account();
    if (account === undefined) return NONE;
    if (this.#known?.account !== account) this.#known = { account, all: this.#options.shards.leaders() };
    return this.#known.all;
  }

  leaving(): readonly string[] {
    this.#leaving ??= this.all().filter((address) => this.#options.members.isLeaving(address));
    return this.#leaving;
  }

  /** Call it whenever a leader may have changed. */
  noteLeaders(): void {
    this.#known = undefined;
    this.#leaving = undefined;
  }

  async call(address: string, api: ApiName, message: unknown): Promise<NodeOutcome> {
    const { peers, members, calls } = this.#options;
    const answer = peers
      .call(address, 'askApi', { api, message }, CALL_TIMEOUT_MS)
      .catch((error): NodeOutcome => (error instanceof NoResponseError ? 'unknown' : 'unreached'));
    const isReplaced = () => !this.all().includes(address) && members.isDeposed(address);
    return (await calls.watch(answer, isReplaced)) ?? 'unknown';
  }

  /** See `ApiContext.peerLagsMs`. */
  async peerLagsMs(): Promise<Record<string, number>[]> {
    const calls = this.all().map((address) => this.#options.peers.call(address, 'peerLagsMs', undefined));
    return (await Promise.allSettled(calls)).flatMap((call) =>
      call.status === 'fulfilled' ? call.value : [],
    );
  }

  readonly serve: NodeHandlers['askApi'] = ({ api, message }) =>
    this.#options.shards.front()?.term?.local.apis?.answerNode(api, message) ?? 'unreached';
}
