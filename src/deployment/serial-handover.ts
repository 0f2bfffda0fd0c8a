/**
 * One region, the *serial region*, orders Cassandra's lightweight transactions. When that duty moves, a new
 * *term* begins, and the new region must not serve them until it has the writes of its *predecessors*. This
 * file waits for that, and then tells the account directory.
 *
 * A *goal* is the set of writes that a predecessor reports for the tables concerned. If a predecessor is
 * offline or removed, the successor instead waits briefly for what the other regions have (*inherits*).
 */
import {
  type AccountState,
  type Directory,
  findRegion,
  hasSerialOperations,
  serialPredecessors,
} from '../account/index.ts';
import type { RegionStatus } from '../api/management/index.ts';
import type { Logger } from '../base/index.ts';
import { DatabaseError } from '../errors/index.ts';
import { hasAllOf, lacksRangesOf } from '../region/index.ts';
import { type Runtime, sleep, waitUntil } from '../runtime/index.ts';

export interface SerialHandoverOptions {
  readonly runtime: Runtime;
  readonly directory: Pick<Directory, 'state' | 'execute'> & Partial<Pick<Directory, 'onChange'>>;
  readonly hosts: {
    status(region: string): Promise<RegionStatus | undefined>;
    fence(region: string): Promise<void>;
  };
  readonly logger: Logger;
}

type Term = NonNullable<AccountState['serial']>;
type Goal = Pick<RegionStatus, 'partitions'>;

const POLL_MS = 20;
const SILENCE_POLL_MS = 200;
/** A predecessor that crashes loses the writes that it had in flight, so its goal may be out of reach. */
const ASK_AGAIN_MS = 1_000;
/** How long the successor of a lost region waits for that region's writes that other regions have. */
const INHERIT_MS = 2_000;

export class SerialHandover {
  readonly #options: SerialHandoverOptions;
  readonly #stopListening: (() => void) | undefined;
  #isRunning = false;
  #isStopped = false;

  constructor(options: SerialHandoverOptions) {
    this.#options = options;
    this.#stopListening = options.directory.onChange?.(() => this.look());
  }

  /** Drives the account's handover, if it has one. */
  look(): void {
    if (this.#isRunning || this.#pendingTerm() === undefined) return;
    this.#isRunning = true;
    void this.#drive();
  }

  stop(): void {
    this.#isStopped = true;
    this.#stopListening?.();
  }

  #pendingTerm(): Term | undefined {
    const { state } = this.#options.directory;
    return this.#isStopped || serialPredecessors(state).length === 0 ? undefined : state.serial;
  }

  #isPending({ revision }: Term): boolean {
    return this.#pendingTerm()?.revision === revision;
  }

  async #drive(): Promise<void> {
    const { runtime, directory, logger } = this.#options;
    for (let term = this.#pendingTerm(); term !== undefined; term = this.#pendingTerm()) {
      try {
        for (const name of term.predecessors) await this.#drain(term, name);
        if (this.#isPending(term))
          await directory.execute({ kind: 'completeSerialHandover', revision: term.revision });
      } catch (error) {
        if (!(error instanceof DatabaseError) && !this.#isStopped)
          logger.warn(`handover of lightweight transactions to ${term.region}: ${String(error)}`);
        await sleep(runtime, SILENCE_POLL_MS);
      }
    }
    this.#isRunning = false;
  }

  /** Waits without a limit, until the predecessor is drained, offline or removed, or the term has ended. */
  async #drain(term: Term, name: string): Promise<void> {
    const { runtime, directory, hosts } = this.#options;
    // The first goal and the latest one: reaching either is enough.
    let goals: Goal[] = [];
    let askedMs = 0;
    while (this.#isPending(term)) {
      const record = findRegion(directory.state, name);
      if (record === undefined || record.phase === 'offline') {
        if (record !== undefined) await hosts.fence(name);
        return this.#inherit(term);
      }
      if (goals.length === 0 || runtime.monotonicMs() - askedMs >= ASK_AGAIN_MS) {
        askedMs = runtime.monotonicMs();
        const goal = finalWrites(directory.state, term, await hosts.status(name));
        if (goal !== undefined) goals = [...goals.slice(0, 1), goal];
      }
      const own = goals.length === 0 ? undefined : await hosts.status(term.region);
      if (own !== undefined && goals.some((goal) => hasAllOf(own, goal))) return;
      goals = goals.filter((goal) => own === undefined || !lacksRangesOf(own, goal));
      await sleep(runtime, own === undefined ? SILENCE_POLL_MS : POLL_MS);
    }
  }

  async #inherit(term: Term): Promise<void> {
    const { runtime, directory, hosts } = this.#options;
    const others = directory.state.regions.filter(({ name }) => name !== term.region);
    const answers = await Promise.all(others.map(({ name }) => hosts.status(name)));
    const goals = answers.flatMap((status) => (status ? serialWrites(directory.state, status) : []));
    const isOver = async () => {
      if (!this.#isPending(term)) return true;
      const own = await hosts.status(term.region);
      return own !== undefined && goals.every((goal) => hasAllOf(own, goal));
    };
    await waitUntil(runtime, isOver, { pollMs: POLL_MS, timeoutMs: INHERIT_MS, skipsLateCheck: true });
  }
}

/** A region's writes to the containers with serial operations, including those in flight. */
function serialWrites({ containers }: AccountState, { partitions }: RegionStatus): Goal {
  return {
    partitions: partitions.flatMap((partition) => {
      const container = containers[partition.container];
      if (container === undefined || !hasSerialOperations(container)) return [];
      return { ...partition, vector: partition.acceptedVector ?? partition.vector };
    }),
  };
}

/** Undefined unless the predecessor knows that its term has ended, and reports every range. */
function finalWrites(state: AccountState, term: Term, status: RegionStatus | undefined): Goal | undefined {
  if (status === undefined || !status.isServing || status.revision < term.revision) return undefined;
  const goal = serialWrites(state, status);
  const reported = new Set(goal.partitions.map(({ container, pkRangeId }) => `${container} ${pkRangeId}`));
  const isWhole = Object.values(state.containers)
    .filter(hasSerialOperations)
    .every(({ rid, partitions }) => partitions.every(({ id }) => reported.has(`${rid} ${id}`)));
  return isWhole ? goal : undefined;
}
