/**
 * Decides which shards this node holds, and when it claims, hands over or drops one.
 *
 * A *shard* is a group of partitions with its own log. Every node of a region computes the same *placement*
 * from the list of nodes: for each shard its *shard holders*, the planned leader and then the standby. No
 * node gives orders. Each publishes its `Holdings`, and moves towards its own part: 1. It follows the log of
 * a shard that is planned for it, until it is *warm*: able to lead without a long
 *    replay.
 * 2. The present leader resigns once the planned leader is warm, but not soon after it had to take the shard
 *    from that node.
 * 3. A *vacant* shard, one without a leader, is claimed after a delay that is shortest for the best prepared
 *    node.
 * 4. A node deletes its store of a shard only when the planned holders are warm.
 *
 * Nodes that disagree cause only a delay, because the log decides who leads and has all data. With one shard,
 * every node follows it. A *log group* is one database that holds the logs of several shards.
 */
import { type AccountState, DEFAULT_LOG_GROUP } from '../account/index.ts';
import type { Logger } from '../base/index.ts';
import { type Placement, placementId, placeShards } from '../deployment/index.ts';
import type { Runtime } from '../runtime/index.ts';
import { exclusionOf, GroupReach } from './logs/group-reach.ts';
import type { Members } from './members.ts';
import type { Holdings, Member } from './membership/member.ts';
import type { Shard } from './shard.ts';
import type { ShardPolicy } from './shard-policy.ts';

export interface ShardBalancerOptions {
  readonly runtime: Runtime;
  readonly logger?: Pick<Logger, 'warn'>;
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
 * How long a shard must be vacant before a node claims it. The best prepared node (the *successor*) goes
 * first, but it may be dead or unable to reach the log. A node that has just started gives the others time to
 * start too.
 */
const CLAIM_AFTER_MS = {
  successor: 0,
  warm: 1_000,
  loading: 2_000,
  coldSuccessor: 3_000,
  cold: 4_500,
  starting: 10_000,
};

export class ShardBalancer implements ShardPolicy {
  readonly #options: ShardBalancerOptions;
  readonly #startedAtMs: number;
  readonly #availableAtMs = new Map<string, number>();
  #placement: Placement = { id: 0, holders: [] };
  /** The shards that the placement gives to this node. */
  #planned: readonly number[] = [];
  /** The placement over the nodes that are available now. */
  #fallback: Placement = { id: 0, holders: [] };
  /** The log group of each of the account's shards. */
  #groups: readonly string[] = [DEFAULT_LOG_GROUP];
  #hasSeveralGroups = false;
  readonly #reach = new GroupReach(ABSENCE_MS);
  /** The live nodes that reported holdings at the last `rebalance`. */
  readonly #available = new Map<string, Holdings>();
  #isPaused = false;
  #calmAtMs = 0;
  /** The last warning about zones. */
  #zoneWarning: string | undefined;

  constructor(options: ShardBalancerOptions) {
    this.#options = options;
    this.#startedAtMs = options.runtime.monotonicMs();
  }

  get #count(): number {
    return this.#groups.length;
  }

  /** What this node reports to the others; undefined with one shard, or while it cannot serve any. */
  holdings(): Holdings | undefined {
    const { shards, address } = this.#options;
    if (this.#count < 2 || this.#isPaused || this.#missesOnlyGroup()) return undefined;
    const numbers = (has: (shard: Shard) => boolean) =>
      [...shards]
        .filter(([, shard]) => has(shard))
        .map(([number]) => number)
        .sort((a, b) => a - b);
    const isInPlace = ([number, shard]: [number, Shard]) =>
      this.#holders(number)[0] === address
        ? shard.term !== undefined
        : shard.term === undefined && (this.shouldHold(number) ? shard.isWarm : !shard.isHeld);
    return {
      placement: this.#placement.id,
      shardCount: this.#count,
      held: numbers((shard) => shard.isHeld),
      warm: numbers((shard) => shard.isWarm),
      ...(this.#hasSeveralGroups && { missedGroups: this.#missedGroups() }),
      isSettled: this.#planned.every((number) => shards.has(number)) && [...shards].every(isInPlace),
    };
  }

  /**
   * Updates the placement, and hands at most one shard to its planned leader. `groups` has each shard's log
   * group.
   */
  rebalance(groups: readonly string[], keepers?: AccountState['keepers']): void {
    const { runtime, address } = this.#options;
    const count = groups.length;
    this.#groups = groups;
    this.#hasSeveralGroups = groups.some((group) => group !== DEFAULT_LOG_GROUP);
    this.#isPaused = false;
    if (count < 2) return;
    const placed = this.#placedNodes();
    const nodes = placed.map((node) => node.address);
    this.#checkZones(placed);
    const exclusions = this.#reach.update(nodes, this.#available, groups, runtime.monotonicMs());
    const placement = renewed(this.#placement, nodes, groups, exclusions, keepers, zonesOf(placed));
    if (placement !== this.#placement)
      this.#planned = placement.holders.flatMap((held, shard) => (held.includes(address) ? shard : []));
    this.#placement = placement;
    const due = this.#dueHandover();
    const nowMs = runtime.monotonicMs();
    if (due !== undefined && nowMs - this.#calmAtMs < SETTLE_MS) return;
    this.#calmAtMs = nowMs;
    due?.resign();
  }

  /** The node is closing its shards, and offers to hold none until the next `rebalance`. */
  pause(): void {
    this.#isPaused = true;
  }

  /** Whether the placement gives the shard to a running node that reaches its log. */
  hasHolder(shard: number): boolean {
    return this.#holders(shard).some((address) => this.#reaches(this.#available.get(address), shard));
  }

  shouldHold(shard: number): boolean {
    return this.#count === 1 || this.#holders(shard).includes(this.#options.address);
  }

  heldCount(): number {
    return [...this.#options.shards].filter(([number, { isHeld }]) => isHeld || this.shouldHold(number))
      .length;
  }

  mayDrop(shard: number): boolean {
    if (this.shouldHold(shard)) return false;
    // Keep the shard: only the polls of held shards tell the node when it reaches their log group again.
    if (!this.#reaches(this.#available.get(this.#options.address), shard) && this.#hasSeveralGroups)
      return false;
    return this.#holders(shard).every((address) => this.#isReadyFor(shard, this.#available.get(address)));
  }

  mayClaim(number: number, vacantMs: number): boolean {
    const { shards, address, runtime } = this.#options;
    const shard = shards.get(number);
    if (this.#count === 1) return true;
    const available = [...this.#liveNodes().values()].filter((node) => node.holdings && !leads(node, number));
    if (shard?.isHeld) {
      // In a new region, the first node to open its shards must not claim and seed those of all others.
      const [planned = address] = this.#holders(number);
      const yields = !shard.isWarm && planned !== address && this.#liveNodes().has(planned);
      if (!yields && this.#successorOf(number, available) === address)
        return vacantMs >= CLAIM_AFTER_MS.successor;
      return vacantMs >= CLAIM_AFTER_MS[shard.isWarm ? 'warm' : 'loading'];
    }
    if (runtime.monotonicMs() - this.#startedAtMs < CLAIM_AFTER_MS.starting) return false;
    const survivors = available.map((node) => node.address);
    this.#fallback = renewed(this.#fallback, survivors, this.#groups);
    const isSuccessor = this.#fallback.holders[number]?.[0] === address;
    return vacantMs >= CLAIM_AFTER_MS[isSuccessor ? 'coldSuccessor' : 'cold'];
  }

  /**
   * The preferred successor: a warm node before one that is loading, then the planned leader before the
   * standby.
   */
  #successorOf(shard: number, nodes: readonly Member[]): string | undefined {
    const firstOf = (state: 'warm' | 'held') => {
      const found = nodes
        .filter(({ holdings }) => holdings?.[state].includes(shard) && this.#reaches(holdings, shard))
        .map((one) => one.address);
      return this.#holders(shard).find((address) => found.includes(address)) ?? found.sort()[0];
    };
    return firstOf('warm') ?? firstOf('held');
  }

  /** The nodes to place shards on: those that were recently available, or recently discovered. */
  #placedNodes(): Member[] {
    const { runtime, members, region } = this.#options;
    const nowMs = runtime.monotonicMs();
    // During an outage of the log no node is available, so the outage must not cost any its place.
    const isOutage = this.#missesOnlyGroup();
    const isPlaced = (address: string) => nowMs - (this.#availableAtMs.get(address) ?? nowMs) < ABSENCE_MS;
    const nodes = members.all().filter((node) => node.region === region);
    this.#available.clear();
    for (const { address, isLive, holdings } of nodes) {
      const isAvailable = isLive && holdings !== undefined;
      if (isAvailable) this.#available.set(address, holdings);
      if (isAvailable || !this.#availableAtMs.has(address) || (isOutage && isPlaced(address)))
        this.#availableAtMs.set(address, nowMs);
    }
    return nodes.filter(({ address }) => address === this.#options.address || isPlaced(address));
  }

  #checkZones(nodes: readonly Member[]): void {
    const zones = new Set(nodes.map(({ zone }) => zone));
    const [sole] = zones;
    let warning: string | undefined;
    if (zones.size > 1 && zones.has(undefined)) warning = 'some nodes of this region have no --zone';
    else if (zones.size === 1 && sole !== undefined && nodes.length > 1)
      warning = `all nodes of this region are in the zone ${sole}`;
    if (warning !== undefined && warning !== this.#zoneWarning)
      this.#options.logger?.warn(`${warning}, so a shard's standby may share the zone of its leader`);
    this.#zoneWarning = warning;
  }

  /**
   * A region hands over one shard at a time, the lowest first, and none while another is vacant. The shards
   * of a group that is down as a whole do not count.
   */
  #dueHandover(): Shard | undefined {
    const { shards } = this.#options;
    const nodes = this.#liveNodes();
    const led = new Set([...nodes.values()].flatMap((node) => node.leads.map(({ shard }) => shard)));
    const running = new Set([...led].map((shard) => this.#groups[shard]));
    if (this.#groups.some((group, shard) => running.has(group) && !led.has(shard))) return undefined;
    for (let number = 0; number < this.#count; number++) {
      const planned = nodes.get(this.#holders(number)[0] ?? '');
      if (planned !== undefined && !leads(planned, number) && this.#isReadyFor(number, planned.holdings)) {
        const shard = shards.get(number);
        return shard?.term === undefined || shard.distrusts(planned.address) ? undefined : shard;
      }
    }
    return undefined;
  }

  #isReadyFor(shard: number, holdings: Holdings | undefined): boolean {
    if (holdings === undefined) return false;
    const { placement, shardCount, warm } = holdings;
    return placement === this.#placement.id && shardCount === this.#count && warm.includes(shard);
  }

  #reaches(holdings: Holdings | undefined, shard: number): boolean {
    return holdings !== undefined && !holdings.missedGroups?.includes(this.#groups[shard] ?? '');
  }

  /**
   * Whether the node cannot reach its only log group. With several groups it stays available, and lists the
   * missed ones.
   */
  #missesOnlyGroup(): boolean {
    return !this.#hasSeveralGroups && this.#missedGroups().length > 0;
  }

  #missedGroups(): string[] {
    const isReached = new Map<string, boolean>();
    for (const [number, { isHeld, reachesLog }] of this.#options.shards) {
      const group = this.#groups[number] ?? DEFAULT_LOG_GROUP;
      if (isHeld) isReached.set(group, reachesLog || isReached.get(group) === true);
    }
    return [...isReached].flatMap(([group, reaches]) => (reaches ? [] : group));
  }

  #holders(shard: number): readonly string[] {
    return this.#placement.holders[shard] ?? [];
  }

  #liveNodes(): Map<string, Member> {
    const { members, region } = this.#options;
    return new Map(members.live().flatMap((node) => (node.region === region ? [[node.address, node]] : [])));
  }
}

/** The zone of each node, if all name one and there are several. */
function zonesOf(nodes: readonly Member[]): Map<string, string> | undefined {
  const zones = new Map(nodes.flatMap(({ address, zone }) => (zone === undefined ? [] : [[address, zone]])));
  return zones.size === nodes.length && new Set(zones.values()).size > 1 ? zones : undefined;
}

const zoneNames = (zones: ReadonlyMap<string, string> | undefined): string[] =>
  [...(zones ?? [])].map(([address, zone]) => `${address} in ${zone}`);

/** The placement of these groups' shards over these nodes. Returns `last` itself if nothing has changed. */
function renewed(
  last: Placement,
  nodes: readonly string[],
  groups: readonly string[],
  exclusions: ReadonlySet<string> = new Set(),
  keepers?: AccountState['keepers'],
  zones?: ReadonlyMap<string, string>,
): Placement {
  const id = placementId([...nodes, ...exclusions, ...zoneNames(zones)]);
  if (last.id === id && last.holders.length === groups.length) return last;
  const mayHold = (node: string, shard: number) => !exclusions.has(exclusionOf(node, groups[shard]));
  return {
    ...placeShards(nodes, groups.length, exclusions.size > 0 ? mayHold : undefined, keepers, zones),
    id,
  };
}

function leads(node: Member, shard: number): boolean {
  return node.leads.some((lead) => lead.shard === shard);
}

/** Whether the nodes of each region agree on the placement, and have reached it. Needs several shards. */
export function isSettled(nodes: readonly Member[]): boolean {
  if (new Set(nodes.flatMap(({ holdings }) => holdings?.shardCount ?? [])).size > 1) return false;
  return nodes.every(({ region, holdings }) => {
    const peers = nodes.filter((node) => node.region === region);
    const id = placementId([...peers.map(({ address }) => address), ...zoneNames(zonesOf(peers))]);
    return holdings?.isSettled === true && holdings.placement === id;
  });
}
