/** The deadline, the memory limit and the time slices of one request. */

import { type Steps, WORK_PER_UNIT, WorkBudget } from '../../../base/index.ts';
import { CooperativeScheduler, type Runtime } from '../../../runtime/index.ts';
import { fail } from '../errors.ts';
import { Edge, Property, plainValue, type Value, weigh } from '../language/values.ts';
import { LIMITS } from '../limits.ts';

/** The estimated heap cost of a traverser, and the least work that one counts for. */
export const TRAVERSER_BYTES = 200;

/** The memory that the traversals of a region and its hop cache hold together. */
export interface MemoryPool {
  bytes: number;
  /** Evicts the hop cache, which lowers `bytes`. */
  reclaim?: () => void;
}

export class Budget {
  timeoutMs: number = LIMITS.timeoutMs;
  isCancelled = false;
  readonly #runtime: Runtime;
  readonly #pool: MemoryPool;
  readonly #startMs: number;
  /** A traversal counts the bytes that it handles as work. */
  readonly #work: WorkBudget;
  #isTimeoutRequested = false;
  #bytes = 0;
  #requestBytes = 0;
  #isClosed = false;

  constructor(runtime: Runtime, pool: MemoryPool) {
    this.#runtime = runtime;
    this.#pool = pool;
    const scheduler = { begin: () => new CooperativeScheduler(runtime).begin() };
    this.#work = new WorkBudget(scheduler, () => this.#checkDeadline());
    this.#startMs = runtime.monotonicMs();
  }

  get elapsedMs(): number {
    return this.#runtime.monotonicMs() - this.#startMs;
  }

  /** Applies the client's timeout, if it gives one. */
  requestTimeout(requested: unknown): void {
    const ms = plainValue(requested);
    if (typeof ms !== 'number' || ms <= 0) return;
    this.timeoutMs = Math.min(ms, LIMITS.requestedTimeoutMs);
    this.#isTimeoutRequested = true;
  }

  /** Time spent waiting for throughput counts only against a timeout that the client gave. */
  noteWait(ms: number): undefined {
    if (!this.#isTimeoutRequested) this.timeoutMs += ms;
    return this.#checkDeadline();
  }

  /** The request units of the work so far. */
  get computed(): number {
    return Math.floor(this.#work.units);
  }

  addWork(work: number): void {
    this.#work.add(work);
  }

  /**
   * Counts work and checks the deadline. After a piece of work, returns a promise that may yield.
   */
  spend(work: number): Promise<void> | undefined {
    return this.#work.spend(work) ?? this.#checkDeadline();
  }

  /** Offers to yield, and charges nothing. */
  turn(): Promise<void> {
    return this.#work.turn();
  }

  /** Runs long work on one value. */
  finish<T>(steps: Steps<T>): T | Promise<T> {
    return this.#work.finish(steps);
  }

  #checkDeadline(): undefined {
    if (this.isCancelled) fail('timeout', 'The traversal was cancelled.');
    if (this.elapsedMs >= this.timeoutMs)
      fail('timeout', `The traversal did not end within ${this.timeoutMs} ms.`);
  }

  /**
   * Counts memory, or throws at a limit. A small request may go on even if large ones have exhausted the
   * pool.
   */
  reserve(bytes: number): void {
    if (this.#isClosed) return;
    if (this.#bytes + bytes > LIMITS.traversalBytes)
      fail('memory', `A traversal may hold ${LIMITS.traversalBytes} bytes.`);
    if (bytes > 0 && this.#pool.bytes + bytes > LIMITS.regionBytes) this.#pool.reclaim?.();
    if (bytes > 0 && this.#bytes + bytes > WORK_PER_UNIT && this.#pool.bytes + bytes > LIMITS.regionBytes)
      fail('memory', `The running traversals of a region may hold ${LIMITS.regionBytes} bytes together.`);
    this.#bytes += bytes;
    this.#pool.bytes += bytes;
  }

  holding(): Holding {
    return new Holding(this);
  }

  /**
   * Reserves memory that `releaseAll` keeps: that of the request's decoded arguments, which every attempt
   * needs.
   */
  reserveUntilClosed(bytes: number): void {
    this.reserve(bytes);
    this.#requestBytes += bytes;
  }

  /** Releases what one attempt has reserved. */
  releaseAll(): void {
    this.reserve(this.#requestBytes - this.#bytes);
  }

  close(): void {
    this.reserve(-this.#bytes);
    this.#isClosed = true;
  }
}

/** A part of a request's memory budget that is released as a whole, at the latest when the request ends. */
export class Holding {
  readonly #budget: Budget;
  #counted: Set<object> | undefined;
  #bytes = 0;

  constructor(budget: Budget) {
    this.#budget = budget;
  }

  grow(bytes: number): void {
    this.#budget.reserve(bytes);
    this.#bytes += bytes;
  }

  /** Accounts for one more reference to a value. A shared object counts once. */
  add(value: Value): void {
    this.grow(TRAVERSER_BYTES + this.#newBytes(value));
  }

  #newBytes(value: Value): number {
    if (typeof value !== 'object' || value === null) return weigh(value);
    this.#counted ??= new Set();
    if (this.#counted.has(value)) return 0;
    this.#counted.add(value);
    const own = 2 * weigh(value);
    if (value instanceof Edge) return own + this.#newBytes(value.outV) + this.#newBytes(value.inV);
    return value instanceof Property ? own + this.#newBytes(value.owner) : own;
  }

  release(): void {
    this.grow(-this.#bytes);
    this.#counted = undefined;
  }
}
