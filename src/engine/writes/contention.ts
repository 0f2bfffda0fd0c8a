/**
 * The loop of every write that decides outside the atomic step, and its rules (decision 223).
 *
 * A write works in the atomic step until it has used its *allowance*, and then yields. If another write
 * overtakes it, it runs again with a larger allowance, so that it does not starve. Writes that would overtake
 * each other wait in a queue for each item. A write joins all of its queues in one step, and only once, so
 * there is no deadlock.
 */
import { WORK_PER_UNIT } from '../../base/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { overloaded } from '../requests/overload.ts';
import { isUncommitted } from '../requests/uncommitted.ts';
import type { JointScope } from '../transaction-operations.ts';
import { type Assumptions, readKey, type StepOutcome, splitId, type WriteScope } from './draft.ts';

/** The work that a write may do without yielding, by the number of times that it was overtaken. */
const ALLOWANCES = [1, 16, 256, 1_024].map((units) => units * WORK_PER_UNIT);
/** The work on one byte of an item that is read or written. Half a megabyte uses the first allowance. */
export const BYTE_WORK = 2;
/** A write is repeated during this share of its timeout. */
const RETRY_SHARE = 0.8;
const RETRY_AFTER_MS = 50;

/** For each item, resolves when its last queued write ends, with the item's new state if that is known. */
type Queues = Map<string, Promise<StepOutcome | undefined>>;

interface Place {
  readonly id: string;
  readonly before: Promise<StepOutcome | undefined> | undefined;
  leave(left: StepOutcome | undefined): void;
}

export interface ContenderOptions {
  /** Names the items. A write without it joins no queue. */
  readonly scope?: WriteScope | undefined;
  /** Called after each wait. Throws if the write's request is over. */
  readonly check?: (() => void) | undefined;
  /** When the write's timeout began. Without it, the write may outlast that timeout. */
  readonly sinceMs?: number | undefined;
}

/** One write, through all of its attempts. Ids are those of a `Draft`. */
export class Contender {
  readonly options: ContenderOptions;
  readonly #queues: Queues;
  #losses = 0;
  #work = 0;
  #places: readonly Place[] | undefined;
  #known: Assumptions | undefined;

  constructor(queues: Queues, options: ContenderOptions) {
    this.#queues = queues;
    this.options = options;
  }

  /** What its next draft assumes. */
  get known(): Assumptions {
    this.#known ??= new Map();
    return this.#known;
  }

  /** Whether the running attempt has used its allowance. */
  get isDue(): boolean {
    return this.#work >= (ALLOWANCES[this.#losses] ?? (ALLOWANCES.at(-1) as number));
  }

  /** Whether it was overtaken even with the largest allowance. */
  get isStarving(): boolean {
    return this.#losses >= ALLOWANCES.length;
  }

  beginAttempt(): void {
    this.#work = 0;
  }

  add(work: number): void {
    this.#work += work;
  }

  /** Another write has overtaken the attempt, which used these items. */
  lose(ids: readonly string[]): void {
    this.#losses++;
    this.join(ids);
  }

  isQueued(id: string): boolean {
    return this.#queues.size > 0 && this.#queues.has(this.#nameOf(id));
  }

  /** Joins the queues of the items. Returns whether the attempt may go on; if not, the next one waits. */
  join(ids: readonly string[]): boolean {
    if (this.#places !== undefined || this.options.scope === undefined || ids.length === 0) return true;
    const byName = new Map(ids.map((id) => [this.#nameOf(id), id]));
    this.#places = [...byName].map(([name, id]) => {
      const before = this.#queues.get(name);
      const { promise, resolve } = Promise.withResolvers<StepOutcome | undefined>();
      this.#queues.set(name, promise);
      const leave = (left: StepOutcome | undefined): void => {
        if (this.#queues.get(name) === promise) this.#queues.delete(name);
        resolve(left);
      };
      return { id, before, leave };
    });
    return this.#places.every(({ before }) => before === undefined);
  }

  /** Waits for the writes ahead of it, and assumes the items as they have left them. */
  async awaitTurn(): Promise<void> {
    const places = this.#places;
    if (places === undefined) return;
    this.#places = places.map((place) => ({ ...place, before: undefined }));
    for (const { id, before } of places) {
      const left = await before;
      if (left !== undefined) this.known.set(readKey(id), left);
    }
  }

  /** An attempt that has outlived the write joins no queue. */
  leave(isCommitted: boolean): void {
    for (const { id, leave } of this.#places ?? NO_PLACES)
      leave(isCommitted ? this.#known?.get(readKey(id)) : undefined);
    this.#places = NO_PLACES;
  }

  #nameOf(id: string): string {
    const scope = this.options.scope as WriteScope;
    const [part, own] = splitId(scope, id);
    const { path, partitionKey } = part === 0 ? scope : ((scope as JointScope).others[part - 1] ?? scope);
    return JSON.stringify([path.database, path.container, partitionKey, own]);
  }
}

const NO_PLACES: readonly Place[] = [];

export class Contention {
  readonly #queues: Queues = new Map();
  readonly #runtime: Pick<Runtime, 'monotonicMs'>;
  readonly #timeoutMs: number;

  /** `timeoutMs` is the operation timeout. */
  constructor(runtime: Pick<Runtime, 'monotonicMs'>, timeoutMs: number) {
    this.#runtime = runtime;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Runs `attempt` until it is not `OVERTAKEN`.
   * @throws DatabaseError `TooManyRequests` if the write runs out of time; it has had no effect then.
   */
  async repeat<T>(options: ContenderOptions, attempt: (contender: Contender) => Promise<T>): Promise<T> {
    const contender = new Contender(this.#queues, options);
    let { sinceMs } = options;
    let isCommitted = false;
    try {
      for (;;) {
        try {
          const result = await attempt(contender);
          isCommitted = true;
          return result;
        } catch (error) {
          if (!isUncommitted(error, 'overtaken')) throw error;
        }
        sinceMs ??= this.#runtime.monotonicMs();
        await contender.awaitTurn();
        const isLate = this.#runtime.monotonicMs() - sinceMs >= this.#timeoutMs * RETRY_SHARE;
        if (isLate && (options.sinceMs !== undefined || contender.isStarving))
          throw overloaded('contention', RETRY_AFTER_MS);
        options.check?.();
      }
    } finally {
      contender.leave(isCommitted);
    }
  }
}
