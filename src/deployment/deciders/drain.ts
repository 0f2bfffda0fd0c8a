/**
 * Waits until the regions of a term have the writes of its predecessors, to the containers concerned only.
 *
 * A *drain goal* is the set of writes that a predecessor reports once it knows of the term. If a predecessor
 * is deposed, offline or removed, the successor instead waits for the takeover, and inherits what the other
 * regions have.
 */
import {
  type ContainerRecord,
  type Directory,
  findRegion,
  hasSerialOperations,
  majorityOf,
  needsMajority,
  type PendingTerm,
  regionOfTerm,
  shardOf,
  shardState,
  shardsInTakeover,
  shardsOf,
  writeRegions,
} from '../../account/index.ts';
import type { RegionStatus } from '../../api/management/index.ts';
import { hasAllOf, lacksRangesOf } from '../../region/index.ts';
import { type Runtime, sleep, waitUntil } from '../../runtime/index.ts';
import { StatusWatch } from './status-watch.ts';

interface Hosts {
  status(region: string): Promise<RegionStatus | undefined>;
  fence(region: string): Promise<void>;
}

export interface DrainOptions {
  readonly runtime: Runtime;
  readonly directory: Pick<Directory, 'state'>;
  readonly hosts: Hosts;
  /** Undefined unless the shard can fail alone, in which case the whole region would have no status. */
  readonly hostsOfShard: (shard: number) => Hosts | undefined;
}

/** One shard, or all of them. */
interface Scope {
  readonly hosts: Hosts;
  readonly shard?: number;
}

type Goal = Pick<RegionStatus, 'partitions'>;

interface Poll {
  readonly watch: StatusWatch<RegionStatus>;
  /** By region. */
  readonly goals: Map<string, Goal>;
  readonly voters: readonly string[];
  readonly successor: string;
}

/** The revision of a term that has not begun. Its predecessors go on writing during the drain. */
export const REHEARSAL = 0;

const POLL_MS = 20;
const SILENCE_POLL_MS = 200;
/** A predecessor that crashes loses the writes that it had in flight, so its goal may be out of reach. */
const ASK_AGAIN_MS = 1_000;
/** The longest wait for writes that a term can do without. */
const BRIEF_MS = 2_000;

export class Drain {
  readonly #options: DrainOptions;
  readonly #pending: PendingTerm;
  readonly #isWanted: () => boolean;
  /** By shard and predecessor. */
  readonly #obstacles = new Map<string, string>();

  constructor(options: DrainOptions, pending: PendingTerm, isWanted: () => boolean) {
    this.#options = options;
    this.#pending = pending;
    this.#isWanted = isWanted;
  }

  /** What the drain still waits for, as clauses that name the regions. */
  get obstacles(): string[] {
    return [...this.#obstacles.values()];
  }

  /** Resolves when no obstacle is left, or the drain is no longer wanted. */
  async run(): Promise<void> {
    const { directory } = this.#options;
    const { term } = this.#pending;
    const drains = this.#scopes().map(async (scope) => {
      await Promise.all(term.predecessors.map((name) => this.#drain(scope, name)));
      if (!term.isLast) return;
      const writers = writeRegions(directory.state).map(({ name }) => name);
      await this.#shareBriefly(scope, [regionOfTerm(term, scope.shard)], writers);
    });
    await Promise.all(drains);
  }

  #scopes(): Scope[] {
    const { hosts, hostsOfShard } = this.#options;
    if (hostsOfShard(0) === undefined) return [{ hosts }];
    const shards = new Set(this.#containers().flatMap(shardsOf));
    return [...shards].map((shard) => ({ shard, hosts: hostsOfShard(shard) ?? hosts }));
  }

  #containers(): ContainerRecord[] {
    const { containers } = this.#options.directory.state;
    const named = this.#pending.rids?.flatMap((rid) => containers[rid] ?? []);
    return named ?? Object.values(containers).filter(hasSerialOperations);
  }

  async #drain(scope: Scope, name: string): Promise<void> {
    const { runtime, directory } = this.#options;
    const successor = regionOfTerm(this.#pending.term, scope.shard);
    const key = `${scope.shard} ${name}`;
    // The first goal and the latest one: reaching either is enough.
    let goals: Goal[] = [];
    let askedMs = 0;
    this.#obstacles.set(key, `'${name}' does not answer`);
    // A range that moves to another shard is drained by that move.
    while (this.#ranges(scope).size > 0) {
      if (!this.#isWanted()) return;
      const isLost = this.#isLost(scope, name);
      if (isLost || this.#pending.term.deposed?.includes(name)) {
        // A region that is only deposed goes on with its other writes.
        if (isLost && findRegion(directory.state, name) !== undefined) await scope.hosts.fence(name);
        this.#obstacles.set(key, 'no majority of the write regions has the same writes');
        if (!(await this.#awaitTakeover(scope))) return;
        this.#obstacles.set(key, `'${successor}' lacks writes that other regions have`);
        if (!(await this.#inherit(scope, successor))) return;
        break;
      }
      let silent: string | undefined;
      if (goals.length === 0 || runtime.monotonicMs() - askedMs >= ASK_AGAIN_MS) {
        askedMs = runtime.monotonicMs();
        const status = await scope.hosts.status(name);
        if (status === undefined) silent = name;
        else if (this.#isFinal(scope, status)) goals = [...goals.slice(0, 1), this.#goalOf(scope, status)];
      }
      if (goals.length > 0) {
        const own = await scope.hosts.status(successor);
        if (own === undefined) silent = successor;
        else if (own.isServing && goals.some((goal) => hasAllOf(own, goal))) break;
        else goals = goals.filter((goal) => !lacksRangesOf(own, goal));
      }
      this.#obstacles.set(
        key,
        silent ? `'${silent}' does not answer` : `'${successor}' lacks writes of '${name}'`,
      );
      await sleep(runtime, silent ? SILENCE_POLL_MS : POLL_MS);
    }
    this.#obstacles.delete(key);
  }

  /** Returns false if no longer wanted. */
  async #awaitTakeover({ shard }: Scope): Promise<boolean> {
    const { runtime, directory } = this.#options;
    const isOver = () => !shardsInTakeover(directory.state).some((one) => one === (shard ?? one));
    await waitUntil(runtime, () => isOver() || !this.#isWanted(), { pollMs: POLL_MS });
    return this.#isWanted();
  }

  /**
   * A successor that is cut off itself may lack the writes of earlier terms, which no report would count. So
   * it waits without a limit: for a majority, or among fewer than three write regions for those that are
   * online and answer. Returns false if no longer wanted.
   */
  async #inherit(scope: Scope, successor: string): Promise<boolean> {
    const { runtime, directory } = this.#options;
    const isOut = (name: string) =>
      this.#pending.term.deposed?.includes(name) === true || directory.state.absent?.[name] !== undefined;
    const all = () => directory.state.regions.map(({ name }) => name);
    const sources = (await scope.hosts.status(successor))?.sources ?? [];
    // Writes that did not wait for a majority merge later, but race with the successor's meanwhile.
    const reachable = all().filter((name) => !isOut(name) || sources.includes(name));
    await this.#shareBriefly(scope, reachable, [successor]);
    const watch = new StatusWatch((name) => scope.hosts.status(name));
    const goals = new Map<string, Goal>();
    for (; this.#isWanted(); await sleep(runtime, POLL_MS)) {
      const view = scope.shard === undefined ? directory.state : shardState(directory.state, scope.shard);
      if (needsMajority(view)) {
        const voters = writeRegions(view).map(({ name }) => name);
        watch.ask(voters);
        if (this.#hasMajority(scope, { watch, goals, voters, successor })) return true;
      } else {
        const online = all().filter((name) => !this.#isLost(scope, name) && !isOut(name));
        if ((await this.#shareBriefly(scope, online, [successor])).length > 0) return true;
        await sleep(runtime, SILENCE_POLL_MS);
      }
    }
    return false;
  }

  /** Whether the successor has the decided writes that a majority had when each was first asked. */
  #hasMajority(scope: Scope, { watch, goals, voters, successor }: Poll): boolean {
    const own = watch.of(successor);
    if (!own?.isServing) return false;
    const covered = voters.filter((name) => {
      const [status, known] = [watch.of(name), goals.get(name)];
      if (status?.isServing && (known === undefined || lacksRangesOf(own, known))) {
        const partitions = this.#goalOf(scope, status).partitions;
        const decided = partitions.map((one) => ({ ...one, vector: one.decided ?? [] }));
        if (decided.length >= this.#ranges(scope).size) goals.set(name, { partitions: decided });
      }
      const goal = goals.get(name);
      return goal !== undefined && hasAllOf(own, goal);
    });
    return covered.length >= majorityOf(voters.length);
  }

  #isLost({ shard }: Scope, name: string): boolean {
    const { state } = this.#options.directory;
    const record = findRegion(state, name);
    if (record === undefined || record.phase === 'offline') return true;
    return shard !== undefined && state.shards?.[shard]?.phases[record.origin] === 'offline';
  }

  /**
   * Gives the regions `into` a moment to get the writes of `from`, and returns those that have them. Ignores
   * regions that do not answer.
   */
  async #shareBriefly(
    scope: Scope,
    from: readonly string[],
    into: readonly string[],
  ): Promise<RegionStatus[]> {
    const ask = async (names: readonly string[]) =>
      (await Promise.all(names.map((name) => scope.hosts.status(name)))).flatMap((status) => status ?? []);
    const goals = (await ask(from)).map((status) => this.#goalOf(scope, status));
    let whole: RegionStatus[] = [];
    const isOver = async () => {
      const answers = await ask(into);
      whole = answers.filter((own) => goals.every((goal) => hasAllOf(own, goal)));
      return !this.#isWanted() || whole.length === answers.length;
    };
    await waitUntil(this.#options.runtime, isOver, {
      pollMs: POLL_MS,
      timeoutMs: BRIEF_MS,
      skipsLateCheck: true,
    });
    return whole;
  }

  #ranges({ shard }: Scope): Set<string> {
    const ranges = this.#containers().flatMap((container) =>
      container.partitions
        .filter((partition) => shard === undefined || shardOf(container, partition) === shard)
        .map(({ id }) => `${container.rid} ${id}`),
    );
    return new Set(ranges);
  }

  /** A region's writes to the ranges concerned, including those in flight. */
  #goalOf(scope: Scope, { partitions }: RegionStatus): Goal {
    const ranges = this.#ranges(scope);
    return {
      partitions: partitions
        .filter(({ container, pkRangeId }) => ranges.has(`${container} ${pkRangeId}`))
        .map((partition) => ({ ...partition, vector: partition.acceptedVector ?? partition.vector })),
    };
  }

  /** Whether the predecessor knows of the term, reports every range, and has nothing left to commit. */
  #isFinal(scope: Scope, status: RegionStatus): boolean {
    const { revision } = this.#pending.term;
    if (!status.isServing || status.revision < revision) return false;
    const { partitions } = this.#goalOf(scope, status);
    const reported = new Set(partitions.map(({ container, pkRangeId }) => `${container} ${pkRangeId}`));
    const isSettled = revision === REHEARSAL || !partitions.some(({ hasPrepared }) => hasPrepared);
    return isSettled && reported.size === this.#ranges(scope).size;
  }
}
