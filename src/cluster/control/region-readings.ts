/**
 * What the coordinator learns of a region by asking its nodes. Each of the region's *shards* (groups of
 * partitions) has its own leader, so this asks every leader for status, metrics or backups, and combines the
 * answers.
 */
import { type Directory, findRegion, type ReplicatedEntries, shardNumbers } from '../../account/index.ts';
import type { BackupRequest, RegionMetrics, RegionStatus, WriteCount } from '../../api/management/index.ts';
import {
  combineStatus,
  MetricsSum,
  SeedingSum,
  ShardBackup,
  withOrderedRanges,
} from '../../deployment/index.ts';
import type { Silences } from '../../region/index.ts';
import { type Runtime, waitUntil } from '../../runtime/index.ts';
import type { LiveMembers } from '../members.ts';
import type { Member } from '../membership/member.ts';
import type { Peers } from '../peers.ts';
import { RELAY_TIMEOUT_MS } from '../routing/pending-calls.ts';
import { WRITE_FENCE_MS } from '../write-lease.ts';

/** A leader reads its log to count writes. */
const COUNT_TIMEOUT_MS = 20_000;

export interface ReadingsOptions {
  readonly runtime: Runtime;
  readonly directory: Directory;
  readonly members: LiveMembers;
  readonly peers: Peers;
  /** The latest moment at which a node of the region may have been granted the write lease. */
  readonly grantedAtMs: (region: string) => number;
  /** Set to ask only this shard. */
  readonly shard?: number;
}

const POLL_MS = 50;

export class RegionReadings {
  readonly #options: ReadingsOptions;
  readonly #latest = new Map<string, RegionStatus | undefined>();
  readonly #metrics = new Map<string, MetricsSum>();
  readonly #copies = new Map<string, SeedingSum>();
  readonly #backup = new ShardBackup();

  constructor(options: ReadingsOptions) {
    this.#options = options;
  }

  async status(region: string): Promise<RegionStatus | undefined> {
    const shards = await this.ask(region, 'status');
    const copies = this.#copies.get(region) ?? new SeedingSum();
    this.#copies.set(region, copies);
    const seeding = copies.update(shards);
    const sum = combineStatus(shards);
    const status = sum?.storage === undefined ? sum : { ...sum, storage: { ...sum.storage, seeding } };
    this.#latest.set(region, status);
    return status;
  }

  /** For `awaitAdmission`: requests the region's status, and returns the previous one without waiting. */
  latestStatus(region: string): RegionStatus | undefined {
    void this.status(region);
    return this.#latest.get(region);
  }

  /** The status of any shard that the region serves: a region is not lost while it serves one. */
  async anyStatus(region: string): Promise<RegionStatus | undefined> {
    const { state } = this.#options.directory;
    const origin = findRegion(state, region)?.origin ?? 0;
    const all = await this.ask(region, 'status');
    return all.find(
      (status, shard) => status?.isServing && state.shards?.[shard]?.phases[origin] === undefined,
    );
  }

  /** A region is not lost while it serves one shard, or another hears one. */
  async silences(region: string): Promise<Silences | undefined> {
    const answers = (await this.ask(region, 'silences')).filter((one) => one !== undefined);
    const [first] = answers;
    if (first === undefined) return undefined;
    const unheard = Object.keys(first).filter((name) => answers.every((one) => Object.hasOwn(one, name)));
    return Object.fromEntries(
      unheard.map((name) => [name, Math.min(...answers.map((one) => one[name] ?? 0))]),
    );
  }

  async metrics(region: string): Promise<RegionMetrics | undefined> {
    const sum = this.#metrics.get(region) ?? new MetricsSum();
    this.#metrics.set(region, sum);
    const total = sum.update(await this.ask(region, 'metrics'), this.#options.runtime.nowMs());
    return total && withOrderedRanges(total, this.#options.directory.state);
  }

  async backup(region: string, request: BackupRequest): Promise<Buffer | undefined> {
    return this.#backup.serve(request, shardNumbers(this.#options.directory.state), async (shard) => {
      const leader = this.leaderOf(region, shard);
      return (
        leader &&
        this.#options.peers
          .call(leader.address, 'backup', { shard, request }, RELAY_TIMEOUT_MS)
          .catch(() => undefined)
      );
    });
  }

  /** Waits until the region has logged the current account, or its write lease must have ended. */
  async awaitFence(region: string): Promise<void> {
    const { runtime, grantedAtMs } = this.#options;
    const { revision } = this.#options.directory.state;
    // Later grants name this revision or a newer one.
    const lease = { sinceMs: grantedAtMs(region), timeoutMs: WRITE_FENCE_MS };
    const hasLogged = async () => ((await this.status(region))?.revision ?? -1) >= revision;
    await waitUntil(runtime, hasLogged, { pollMs: POLL_MS, ...lease, skipsLateCheck: true });
  }

  forgetStatus(region: string): void {
    this.#latest.delete(region);
  }

  /** Call it when the region's processes have ended: the counters of their successors start from zero. */
  forget(region: string): void {
    this.#latest.delete(region);
    this.#metrics.delete(region);
  }

  leaderOf(region: string, shard: number): Member | undefined {
    return this.#options.members.leaderOf(findRegion(this.#options.directory.state, region)?.origin, shard);
  }

  /** The answer of each shard's leader; undefined for a shard without one, or whose leader fails. */
  async ask<N extends 'status' | 'metrics' | 'fill' | 'collect' | 'silences'>(
    region: string,
    name: N,
    timeoutMs?: number,
  ) {
    return this.#askLeaders(region, (address, shard) =>
      this.#options.peers.call(address, name, shard, timeoutMs),
    );
  }

  /** Undefined unless every shard answers. */
  async countUnreplicated(region: string, replicated: ReplicatedEntries): Promise<WriteCount | undefined> {
    const counts = await this.#askLeaders(region, (address, shard) =>
      this.#options.peers.call(address, 'countUnreplicated', { shard, replicated }, COUNT_TIMEOUT_MS),
    );
    return counts.reduce(
      (a, b) => a && b && { writes: a.writes + b.writes, isExact: a.isExact && b.isExact },
    );
  }

  #askLeaders<T>(
    region: string,
    ask: (address: string, shard: number) => Promise<T>,
  ): Promise<(T | undefined)[]> {
    const { directory, shard: only } = this.#options;
    const answers = (only === undefined ? shardNumbers(directory.state) : [only]).map((shard) => {
      const leader = this.leaderOf(region, shard);
      return leader && ask(leader.address, shard).catch(() => undefined);
    });
    return Promise.all(answers);
  }

  /** The answers of the region's live nodes. A node that fails adds nothing. */
  async gather<T>(region: string, ask: (address: string) => Promise<T | T[]>): Promise<T[]> {
    const nodes = this.#options.members.live().filter((member) => member.region === region);
    const answers = await Promise.all(nodes.map(({ address }) => ask(address).catch((): T[] => [])));
    return answers.flat() as T[];
  }
}
