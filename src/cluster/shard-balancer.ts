import { type Placement, placementId, placeShards } from '../deployment/index.ts';
import type { Runtime } from '../runtime/index.ts';
import type { Holdings, Member, Members } from './members.ts';
import type { Shard, ShardPolicy } from './shard.ts';

export interface ShardBalancerOptions {
  readonly runtime: Runtime;
  readonly region: string;
  readonly address: string;
  readonly members: Members;
  readonly shards: ReadonlyMap<number, Shard>;
}

/** An unavailable node keeps its place for this long, so that a restart copies no shard. */
const ABSENCE_MS = 30_000;
/** A handover must have been due for this long. */
const SETTLE_MS = 1_000;
/**
 * How long a shard is vacant before a node claims it. The best prepared node goes first, but it may be
 * dead or cut from the log. A node that has just started leaves the others time to start too.
 */
const CLAIM_AFTER_MS = {
  heir: 0,
  warm: 1_000,
  loading: 2_000,
  coldHeir: 3_000,
  cold: 4_500,
  starting: 10_000,
};

/**
 * Moves this node towards its part of the placement: it follows a shard first, leads it once it is warm, and
 * drops it only when its new holders are. Nodes that disagree cause only a delay, because the log decides who
 * leads and has all data. With one shard there is nothing to share, and every node follows it.
 */
export class ShardBalancer implements ShardPolicy {
  readonly #options: ShardBalancerOptions;
  readonly #startedAtMs: number;
  readonly #availableAtMs = new Map<string, number>();
  #placement: Placement = { id: 0, holders: [] };
  #calmAtMs = 0;

  constructor(options: ShardBalancerOptions) {
    this.#options = options;
    this.#startedAtMs = options.runtime.monotonicMs();
  }

  /** What this node tells the others; nothing with one shard, or while it cannot serve any. */
  holdings(): Holdings | undefined {
    const { shards, address } = this.#options;
    if (shards.size < 2 || !this.#reachesLog()) return undefined;
    const numbers = (has: (shard: Shard) => boolean) =>
      [...shards].filter(([, shard]) => has(shard)).map(([number]) => number);
    const isInPlace = ([number, shard]: [number, Shard]) =>
      this.#holders(number)[0] === address
        ? shard.term !== undefined
        : shard.term === undefined && (this.shouldHold(number) ? shard.isWarm : !shard.isHeld);
    return {
      placement: this.#placement.id,
      held: numbers((shard) => shard.isHeld),
      warm: numbers((shard) => shard.isWarm),
      isSettled: [...shards].every(isInPlace),
    };
  }

  /** Updates the placement, and hands at most one shard to its planned leader. */
  rebalance(): void {
    const { runtime, shards } = this.#options;
    if (shards.size < 2) return;
    const nodes = this.#placedNodes();
    if (placementId(nodes) !== this.#placement.id) this.#placement = placeShards(nodes, shards.size);
    const due = this.#dueHandover();
    const nowMs = runtime.monotonicMs();
    if (due !== undefined && nowMs - this.#calmAtMs < SETTLE_MS) return;
    this.#calmAtMs = nowMs;
    due?.resign();
  }

  shouldHold(shard: number): boolean {
    return this.#options.shards.size === 1 || this.#holders(shard).includes(this.#options.address);
  }

  heldCount(): number {
    return [...this.#options.shards].filter(([number, { isHeld }]) => isHeld || this.shouldHold(number))
      .length;
  }

  mayDrop(shard: number): boolean {
    if (this.shouldHold(shard)) return false;
    const nodes = this.#liveNodes();
    return this.#holders(shard).every((address) => this.#isReadyFor(shard, nodes.get(address)));
  }

  mayClaim(number: number, vacantMs: number): boolean {
    const { shards, address, runtime } = this.#options;
    const shard = shards.get(number);
    if (shards.size === 1) return true;
    const available = [...this.#liveNodes().values()].filter((node) => node.holdings && !leads(node, number));
    if (shard?.isHeld) {
      if (this.#heirOf(number, available) === address) return vacantMs >= CLAIM_AFTER_MS.heir;
      return vacantMs >= CLAIM_AFTER_MS[shard.isWarm ? 'warm' : 'loading'];
    }
    if (runtime.monotonicMs() - this.#startedAtMs < CLAIM_AFTER_MS.starting) return false;
    const survivors = available.map((node) => node.address);
    const isHeir = placeShards(survivors, shards.size).holders[number]?.[0] === address;
    return vacantMs >= CLAIM_AFTER_MS[isHeir ? 'coldHeir' : 'cold'];
  }

  /** A warm node before one that is loading, and among equals the planned leader before the standby. */
  #heirOf(shard: number, nodes: readonly Member[]): string | undefined {
    const firstOf = (state: 'warm' | 'held') => {
      const found = nodes
        .filter(({ holdings }) => holdings?.[state].includes(shard))
        .map((one) => one.address);
      return this.#holders(shard).find((address) => found.includes(address)) ?? found.sort()[0];
    };
    return firstOf('warm') ?? firstOf('held');
  }

  /** The nodes that were available, or first heard of, a short time ago. */
  #placedNodes(): string[] {
    const { runtime, members, region } = this.#options;
    const nowMs = runtime.monotonicMs();
    // An outage of the log says nothing about any node.
    const isOutage = !this.#reachesLog();
    const isPlaced = (address: string) => nowMs - (this.#availableAtMs.get(address) ?? nowMs) < ABSENCE_MS;
    const nodes = members.all().filter((node) => node.region === region);
    for (const { address, isLive, holdings } of nodes) {
      const isAvailable = isLive && holdings !== undefined;
      if (isAvailable || !this.#availableAtMs.has(address) || (isOutage && isPlaced(address)))
        this.#availableAtMs.set(address, nowMs);
    }
    return nodes
      .map(({ address }) => address)
      .filter((one) => one === this.#options.address || isPlaced(one));
  }

  /** A region hands over one shard at a time, the lowest first, and none while another is vacant. */
  #dueHandover(): Shard | undefined {
    const { shards } = this.#options;
    const nodes = this.#liveNodes();
    const led = new Set([...nodes.values()].flatMap((node) => node.leads.map(({ shard }) => shard)));
    if (led.size < shards.size) return undefined;
    for (const [number, shard] of shards) {
      const planned = nodes.get(this.#holders(number)[0] ?? '');
      if (planned !== undefined && !leads(planned, number) && this.#isReadyFor(number, planned))
        return shard.term && shard;
    }
    return undefined;
  }

  #isReadyFor(shard: number, node: Member | undefined): boolean {
    return node?.holdings?.placement === this.#placement.id && node.holdings.warm.includes(shard);
  }

  #reachesLog(): boolean {
    const held = [...this.#options.shards.values()].filter((shard) => shard.isHeld);
    return held.length === 0 || held.some((shard) => shard.reachesLog);
  }

  #holders(shard: number): readonly string[] {
    return this.#placement.holders[shard] ?? [];
  }

  #liveNodes(): Map<string, Member> {
    const { members, region } = this.#options;
    return new Map(members.live().flatMap((node) => (node.region === region ? [[node.address, node]] : [])));
  }
}

function leads(node: Member, shard: number): boolean {
  return node.leads.some((lead) => lead.shard === shard);
}

/** Whether the nodes of each region agree on the placement, and have reached it. Needs several shards. */
export function isSettled(nodes: readonly Member[]): boolean {
  return nodes.every(({ region, holdings }) => {
    const peers = nodes.filter((node) => node.region === region).map(({ address }) => address);
    return holdings?.isSettled === true && holdings.placement === placementId(peers);
  });
}
