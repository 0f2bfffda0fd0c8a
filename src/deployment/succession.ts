/**
 * Chooses the region that replaces a lost write region: the healthy one of highest priority.
 *
 * At Strong, the successor must have every acknowledged write: it is in the quorum set, or first catches up
 * with a member. At BoundedStaleness it first catches up with its peers. At both levels it should lie on the
 * largest side of a network partition. If no candidate passes, or at a weaker level, the first serving region
 * that the account directory accepts is taken.
 */
import {
  type Directory,
  type FailoverReport,
  findRegion,
  hasAllAnswered,
  holdAllCommits,
  servingRegions,
} from '../account/index.ts';
import type { RegionStatus } from '../api/management/index.ts';
import type { Origin } from '../causality/index.ts';
import { DatabaseError } from '../errors/index.ts';
import { hasAllOf, lacksRangesOf } from '../region/index.ts';
import type { Runtime } from '../runtime/index.ts';

export interface SuccessionOptions {
  readonly runtime: Runtime;
  readonly directory: Pick<Directory, 'state' | 'execute'>;
  /** Where the write region goes offline: in `directory`, or in the account of which that is one shard. */
  readonly scope: Pick<Directory, 'execute'>;
  /** The write region. */
  readonly lost: string;
  /** See the command `takeOffline`. */
  readonly estimate?: FailoverReport | undefined;
  /** The statuses of those of the regions that answer, in the same order. */
  readonly ask: (regions: readonly string[]) => Promise<RegionStatus[]>;
  /** Waits between two polls; rejects when the server stops. */
  readonly pause: () => Promise<void>;
}

/** A candidate is skipped after this long without links or progress. Replication reroutes sooner. */
const STALL_MS = 5_000;
const CATCH_UP_MS_MAX = 60_000;

/** One forced failover. */
export class Succession {
  readonly #options: SuccessionOptions;
  readonly #startMs: number;

  constructor(options: SuccessionOptions) {
    this.#options = options;
    this.#startMs = options.runtime.monotonicMs();
  }

  /**
   * Takes the write region offline, and returns its successor, which does not write yet.
   * @throws DatabaseError `ServiceUnavailable` if no region can take over.
   */
  async run(): Promise<string> {
    const { directory, lost } = this.#options;
    const { level } = directory.state.consistency;
    if (level === 'Strong' || level === 'BoundedStaleness') {
      for (const { region } of await this.#candidates()) {
        const peers = await this.#awaitLinks(region);
        if (peers === undefined) continue;
        if (await (level === 'Strong' ? this.#tryAtStrong(region) : this.#tryAtBounded(region, peers)))
          return region;
      }
    }
    for (const name of this.#others) {
      const [status] = await this.#options.ask([name]);
      if (status?.isServing && (await this.#appoint(name))) return name;
    }
    throw new DatabaseError(
      'ServiceUnavailable',
      `No healthy region can replace the write region '${lost}'.`,
    );
  }

  get #others(): string[] {
    const { directory, lost } = this.#options;
    return servingRegions(directory.state).flatMap(({ name }) => (name === lost ? [] : name));
  }

  /** The other regions that serve, by priority. */
  async #candidates(): Promise<RegionStatus[]> {
    return (await this.#options.ask(this.#others)).filter(({ isServing }) => isServing);
  }

  /** The best connected candidates, once `name` is among them; undefined if it stays cut off. */
  async #awaitLinks(name: string): Promise<RegionStatus[] | undefined> {
    const { runtime, lost, pause } = this.#options;
    for (;;) {
      const candidates = await this.#candidates();
      const sizes = sideSizes(candidates, lost);
      const largest = Math.max(...sizes);
      const best = candidates.filter((_, index) => sizes[index] === largest);
      const isOver = runtime.monotonicMs() - this.#startMs >= STALL_MS;
      // Regions that were linked only through the lost one need a moment to find each other.
      const isDecided = isOver || largest >= candidates.length / 2;
      if (isDecided && best.some(({ region }) => region === name)) return best;
      if (isOver) return undefined;
      await pause();
    }
  }

  /** False if the region is outside the quorum set, which the write region can change at any moment. */
  async #appoint(successor: string): Promise<boolean> {
    const { directory, scope, lost, estimate } = this.#options;
    const isEligible = (): boolean => {
      const record = findRegion(directory.state, successor);
      return record !== undefined && hasAllAnswered(directory.state, record);
    };
    if (!isEligible()) return false;
    try {
      await scope.execute({ kind: 'takeOffline', region: lost, successor, estimate });
      return true;
    } catch (error) {
      if (isEligible()) throw error;
      return false;
    }
  }

  /** A write region reads without a lease, so it must not begin further behind than its peers. */
  async #tryAtBounded(name: string, peers: readonly RegionStatus[]): Promise<boolean> {
    const sources = await this.#catchUp(name, 0, (origins) =>
      peers.every(({ origin }) => origins.includes(origin)),
    );
    return sources !== undefined && this.#appoint(name);
  }

  async #tryAtStrong(name: string): Promise<boolean> {
    const { directory, scope, lost } = this.#options;
    if (await this.#appoint(name)) return true;
    const running = (await this.#candidates()).map(({ origin }) => origin);
    const origin = findRegion(directory.state, name)?.origin ?? 0;
    const lacksShard = directory.state.shards?.some(({ phases }) => phases[origin] !== undefined);
    if (lacksShard || !holdAllCommits(directory.state, running)) return false;
    await directory.execute({ kind: 'beginHandover', to: name, isForced: true });
    // A member that has applied this state holds every write that the lost region can ever commit.
    const stopped = directory.state;
    try {
      const caughtUpWith = await this.#catchUp(
        name,
        stopped.revision,
        (origins) => holdAllCommits(stopped, origins) && holdAllCommits(directory.state, origins),
      );
      if (caughtUpWith === undefined) return false;
      await scope.execute({ kind: 'takeOffline', region: lost, successor: name, caughtUpWith });
      return true;
    } finally {
      if (directory.state.regions[0]?.name === lost) await directory.execute({ kind: 'cancelHandover' });
    }
  }

  /**
   * Waits until the region has the writes that enough candidates had when they first reported `revision`.
   * Returns the origins of those candidates, or undefined if the region stalls.
   */
  async #catchUp(
    name: string,
    revision: number,
    areEnough: (origins: readonly Origin[]) => boolean,
  ): Promise<Origin[] | undefined> {
    const { runtime, pause } = this.#options;
    const goals = new Map<Origin, RegionStatus>();
    const endMs = runtime.monotonicMs() + CATCH_UP_MS_MAX;
    let last = { progress: -1, atMs: runtime.monotonicMs() };
    while (runtime.monotonicMs() < Math.min(endMs, last.atMs + STALL_MS)) {
      const statuses = (await this.#candidates()).filter((status) => status.revision >= revision);
      const own = statuses.find(({ region }) => region === name);
      if (own !== undefined) {
        // A goal is useless if a range was split since, or if its region had not opened all ranges yet.
        for (const [origin, goal] of goals) if (!haveSameRanges(own, goal)) goals.delete(origin);
        for (const status of statuses)
          if (!goals.has(status.origin) && haveSameRanges(own, status)) goals.set(status.origin, status);
        const origins = [...goals].flatMap(([origin, goal]) => (hasAllOf(own, goal) ? origin : []));
        if (areEnough(origins)) return origins;
        const progress = own.partitions.reduce(
          (sum, { lsn }) => sum + lsn,
          own.storage?.seeding?.copiedBytes ?? 0,
        );
        if (progress !== last.progress) last = { progress, atMs: runtime.monotonicMs() };
      }
      await pause();
    }
    return undefined;
  }
}

function haveSameRanges(one: RegionStatus, other: RegionStatus): boolean {
  return !lacksRangesOf(one, other) && !lacksRangesOf(other, one);
}

/** For each candidate, how many are on its side of a network partition. `lost` counts half, to break ties. */
function sideSizes(candidates: readonly RegionStatus[], lost: string): number[] {
  const names = candidates.map(({ region }) => region);
  const sides = new Map<string, ReadonlySet<string>>();
  for (const { region, sources } of candidates) {
    const side = new Set([region, ...sources].flatMap((name) => [...(sides.get(name) ?? [name])]));
    for (const name of side) sides.set(name, side);
  }
  return names.map((name) => {
    const side = sides.get(name);
    return names.filter((other) => side?.has(other)).length + (side?.has(lost) ? 0.5 : 0);
  });
}
