/**
 * The loop of every write that decides outside the atomic step, and its rules (decision 223).
 *
 * A write works in the atomic step until it has used its *allowance*, and then yields. Writes that would
 * overtake each other wait in a queue for each item. A write joins all of its queues in one step, and only
 * once, so there is no deadlock.
 *
 * So that an overtaken write does not starve, it runs again with a larger allowance. If even that would not
 * last, it keeps yielding, and *bars* its items: short writes then join their queues too.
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
/** How often a write in a queue checks whether its request is over. */
const CHECK_MS = 50;

type Left = StepOutcome | undefined;

/** By the names of items. */
interface Queues {
  /** Resolves when the item's last queued write ends, with its new state if that is known. */
  readonly ends: Map<string, Promise<Left>>;
  /** The writes that bar an item. */
  readonly barring: Set<Contender>;
}

interface Place {
  readonly id: string;
  readonly name: string;
  readonly before: Promise<Left> | undefined;
  leave(left: Left): void;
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
  #hasGivenWay = false;
  #work = 0;
  #allowance = ALLOWANCES[0] as number;
  #places: readonly Place[] | undefined;
  #turn: Promise<void> | undefined;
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
    return this.#work >= this.#allowance;
  }

  /** Whether it has been overtaken once for each allowance. */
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
    const larger = ALLOWANCES[Math.min(++this.#losses, ALLOWANCES.length - 1)] as number;
    this.join(ids);
    this.#allowance = this.#work < larger ? larger : (ALLOWANCES[0] as number);
    if (this.#work >= larger && this.#places?.length) this.#queues.barring.add(this);
  }

  isQueued(id: string): boolean {
    return this.#queues.ends.size > 0 && this.#queues.ends.has(this.#nameOf(id));
  }

  /** Whether a short write, which uses `ids`, may go on. If not, its next attempt waits. */
  passes(ids: () => readonly string[]): boolean {
    const { barring } = this.#queues;
    if (barring.size === 0 || this.#places !== undefined) return true;
    const barred = new Set([...barring].flatMap((other) => other.#places?.map(({ name }) => name) ?? []));
    return this.join(ids().filter((id) => barred.has(this.#nameOf(id))));
  }

  /** Joins the queues of the items. Returns whether the attempt may go on; if not, the next one waits. */
  join(ids: readonly string[]): boolean {
    if (this.#places !== undefined || this.options.scope === undefined || ids.length === 0) return true;
    const { ends } = this.#queues;
    const byName = new Map(ids.map((id) => [this.#nameOf(id), id]));
    this.#places = [...byName].map(([name, id]) => {
      const before = ends.get(name);
      const { promise, resolve } = Promise.withResolvers<Left>();
      // A write that gives up while it waits must not let its successor pass the others.
      const end = before?.then(() => promise) ?? promise;
      ends.set(name, end);
      void end.then(() => ends.get(name) === end && ends.delete(name));
      return { id, name, before, leave: resolve };
    });
    if (this.#places.every(({ before }) => before === undefined)) return true;
    this.#turn = this.#assumeLeft(this.#places);
    return false;
  }

  /**
   * Lets the merges of other regions' writes go first, once. They cost more than the writes, so replication
   * would otherwise fall ever further behind. If it gives way, its next attempt waits.
   */
  givesWayTo(arrivals: readonly Promise<void>[]): boolean {
    if (this.#hasGivenWay || arrivals.length === 0) return false;
    this.#hasGivenWay = true;
    this.#turn = Promise.all(arrivals).then(() => {
      this.#turn = undefined;
    });
    return true;
  }

  /** Resolves when the writes ahead of it have ended. Undefined if it has nothing to wait for. */
  get turn(): Promise<void> | undefined {
    return this.#turn;
  }

  async #assumeLeft(places: readonly Place[]): Promise<void> {
    for (const { id, before } of places) {
      const left = await before;
      if (left !== undefined) this.known.set(readKey(id), left);
    }
    this.#turn = undefined;
  }

  /** An attempt that has outlived the write joins no queue. */
  leave(isCommitted: boolean): void {
    if (this.#places !== undefined) {
      for (const { id, leave } of this.#places)
        leave(isCommitted ? this.#known?.get(readKey(id)) : undefined);
      this.#queues.barring.delete(this);
    }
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
  readonly #queues: Queues = { ends: new Map(), barring: new Set() };
  readonly #runtime: Pick<Runtime, 'monotonicMs' | 'after'>;
  readonly #timeoutMs: number;

  /** `timeoutMs` is the operation timeout. */
  constructor(runtime: Pick<Runtime, 'monotonicMs' | 'after'>, timeoutMs: number) {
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
        do {
          if (contender.turn !== undefined) await this.#briefly(contender.turn);
          const isLate = this.#runtime.monotonicMs() - sinceMs >= this.#timeoutMs * RETRY_SHARE;
          if (isLate && (options.sinceMs !== undefined || contender.isStarving))
            throw overloaded('contention', RETRY_AFTER_MS);
          options.check?.();
        } while (contender.turn !== undefined);
      }
    } finally {
      contender.leave(isCommitted);
    }
  }

  #briefly(turn: Promise<void>): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#runtime.after(CHECK_MS, resolve);
      void turn.then(cancel).then(resolve);
    });
  }
}
