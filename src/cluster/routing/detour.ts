/**
 * Decides when a node's clients should stop waiting for a leader.
 *
 * A short outage of a log, or a change of leader, only delays requests: to move clients would break their
 * connections. When leaders lack their leases for longer, and others have theirs, clients go around them: to
 * another shard's APIs in this region, or else the node is *away*. It then passes its clients on to another
 * write region, or refuses them so that they look for one.
 */
import {
  type AccountState,
  findRegion,
  servingRegions,
  shardNumbers,
  writeRegions,
} from '../../account/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { STALL_MS, SWITCHOVER_MS } from '../lease-watch.ts';
import type { Members } from '../members.ts';
import type { NodeFaults } from '../node-faults.ts';
import { ReturnCheck, type ReturnCheckOptions } from './return-check.ts';

export interface DetourOptions extends ReturnCheckOptions {
  readonly runtime: Runtime;
  readonly members: Members;
  readonly faults: NodeFaults;
  readonly account: () => AccountState | undefined;
}

/** How long clients wait for the next leader of a region that has none. */
export const VACANCY_MS = 4_000;
/** After a switchover, the requests that it has delayed keep their extra time for this long. */
const BACKLOG_MS = 2_000;

export class Detour {
  readonly #options: DetourOptions;
  readonly #return: ReturnCheck;
  /** By shard: since when its lease has been lapsed while another shard had one. */
  readonly #lapsedSinceMs = new Map<number, number>();
  #avoided: readonly number[] = [];
  /** From a lapse that leaves the region without a lease until it has one again, even if the terms end. */
  #isDown = false;
  /** A leaseholder in another region, while this one is down or has yet to catch up. */
  #spare: { readonly address: string; readonly sinceMs: number } | undefined;
  #isAway = false;
  #ledAtMs = Number.NEGATIVE_INFINITY;
  #expectsLeader = false;
  #switchoverAtMs = Number.NEGATIVE_INFINITY;
  #resigningAtMs = Number.NEGATIVE_INFINITY;
  #extraMs = 0;

  constructor(options: DetourOptions) {
    this.#options = options;
    this.#return = new ReturnCheck(options);
  }

  get isAway(): boolean {
    return this.#isAway;
  }

  /** Whether the region has a leader, or has just lost one. */
  get expectsLeader(): boolean {
    return this.#expectsLeader;
  }

  /** How much longer than usual requests may take now, because of a planned switchover or handover. */
  get extraMs(): number {
    return this.#extraMs;
  }

  /** A node of another write region, for requests that this region cannot serve. */
  get spare(): string | undefined {
    return this.#options.account()?.multipleWriteRegions ? this.#spare?.address : undefined;
  }

  /** Whether clients should not use the APIs of this shard. */
  avoids(shard: number): boolean {
    return this.#avoided.includes(shard);
  }

  /** Call it when leaders change, and several times a second. Returns whether clients have to move. */
  review(): boolean {
    const { runtime, members, faults, region } = this.#options;
    const before = this.#summary();
    const account = this.#options.account();
    const record = account && findRegion(account, region);
    const isActive = record !== undefined && record.phase === undefined && !faults.isKilled;
    const shards = account !== undefined && isActive ? shardNumbers(account) : [];
    const led = shards.filter((shard) => members.leaderOf(record?.origin, shard));
    const lapsed = led.filter((shard) => !members.leaseholderOf(record?.origin, shard));
    const hasLease = lapsed.length < led.length;
    const nowMs = runtime.monotonicMs();
    if (shards.some((shard) => members.isResigning(record?.origin, shard))) this.#resigningAtMs = nowMs;
    const awaitsHandover = led.length < shards.length && nowMs - this.#resigningAtMs < SWITCHOVER_MS;
    if (awaitsHandover || members.hasSwitchover()) this.#switchoverAtMs = nowMs;
    this.#extraMs = nowMs - this.#switchoverAtMs < BACKLOG_MS ? SWITCHOVER_MS : 0;
    if (led.length > 0) this.#ledAtMs = nowMs;
    this.#expectsLeader = isActive && nowMs - this.#ledAtMs < VACANCY_MS;
    this.#reviewShards(hasLease ? lapsed : [], nowMs);
    this.#isDown = isActive && !hasLease && (this.#isDown || lapsed.length > 0);
    this.#reviewRegion(isActive ? account : undefined, nowMs);
    return this.#summary() !== before;
  }

  #summary(): string {
    return `${this.#avoided} ${this.#isAway && this.#spare?.address} ${this.#expectsLeader}`;
  }

  #reviewShards(lapsed: readonly number[], nowMs: number): void {
    const since = this.#lapsedSinceMs;
    for (const shard of since.keys()) if (!lapsed.includes(shard)) since.delete(shard);
    for (const shard of lapsed) since.set(shard, since.get(shard) ?? nowMs);
    this.#avoided = lapsed.filter((shard) => nowMs - (since.get(shard) ?? nowMs) >= STALL_MS);
  }

  /** The spare must last for a while, because regions that share a database lose it moments apart. */
  #reviewRegion(account: AccountState | undefined, nowMs: number): void {
    if (this.#isDown) this.#return.noteOutage();
    // Clients that come back must find the writes that they have made meanwhile.
    const isNeeded =
      account !== undefined && (this.#isDown || (this.#isAway && !this.#return.passes(account)));
    const address = isNeeded ? this.#findSpare(account) : undefined;
    this.#spare = address === undefined ? undefined : { address, sinceMs: this.#spare?.sinceMs ?? nowMs };
    this.#isAway = this.#spare !== undefined && nowMs - this.#spare.sinceMs >= STALL_MS;
  }

  /** Keeps the present spare if it can, because a third region may lack the clients' writes. */
  #findSpare(account: AccountState): string | undefined {
    const { members, faults, region } = this.#options;
    const others = (account.multipleWriteRegions ? writeRegions(account) : servingRegions(account)).filter(
      ({ name }) => name !== region && !faults.isStopped(name) && !faults.isCutFrom(name),
    );
    const nodes = others.flatMap(({ origin }) =>
      shardNumbers(account).flatMap((shard) => members.leaseholderOf(origin, shard)?.address ?? []),
    );
    return nodes.find((address) => address === this.#spare?.address) ?? nodes[0];
  }
}
