/**
 * Decides when a restarted node is ready enough for a rolling upgrade to stop the next one. If the next one
 * stopped too early, a shard could be left without any node that can lead it at once.
 *
 * A node is *warm* when it leads each shard that it holds, or could without a long replay. It is *settled*
 * when it has also reached its planned role in every shard. The wait ends when it is settled in all accounts,
 * or has been warm for two minutes.
 */
import { findRegion, shardCountOf } from '../account/index.ts';
import type { Runtime } from '../runtime/index.ts';
import type { AccountNode } from './account-node.ts';

/** The longest that a warm node waits for a broken tenant, or for another node to hand over shards. */
const SETTLE_MS_MAX = 120_000;

type Warmth = 'cold' | 'warm' | 'settled';

/** Answers `GET /warm`. */
export class WarmUp {
  readonly #runtime: Pick<Runtime, 'monotonicMs'>;
  readonly #main: AccountNode;
  readonly #tenants: () => readonly (AccountNode | undefined)[];
  #warmSinceMs: number | undefined;
  #isOver = false;

  /** `tenants` has undefined for each tenant that has not opened on this node yet. */
  constructor(
    runtime: Pick<Runtime, 'monotonicMs'>,
    main: AccountNode,
    tenants: () => readonly (AccountNode | undefined)[],
  ) {
    this.#runtime = runtime;
    this.#main = main;
    this.#tenants = tenants;
  }

  /** Stays true: a node that later loses its log must stay reachable, to send clients to the next region. */
  isOver(): boolean {
    if (this.#isOver) return true;
    const own = warmthOf(this.#main);
    const nowMs = this.#runtime.monotonicMs();
    this.#warmSinceMs = own === 'cold' ? undefined : (this.#warmSinceMs ?? nowMs);
    const isSettled = own === 'settled' && this.#tenants().every(isTenantSettled);
    this.#isOver = isSettled || nowMs - (this.#warmSinceMs ?? nowMs) >= SETTLE_MS_MAX;
    return this.#isOver;
  }
}

function warmthOf({ account, shards, members }: AccountNode): Warmth {
  if (account === undefined || shardCountOf(account) === 1) return shards.get(0)?.isWarm ? 'settled' : 'cold';
  const holdings = members.all()[0]?.holdings;
  if (holdings?.isSettled) return 'settled';
  return holdings?.held.length && holdings.warm.length === holdings.held.length ? 'warm' : 'cold';
}

function isTenantSettled(node: AccountNode | undefined): boolean {
  if (node?.account === undefined) return false;
  const region = node.members.all()[0]?.region ?? '';
  return findRegion(node.account, region) === undefined || warmthOf(node) === 'settled';
}
