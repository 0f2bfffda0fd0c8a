/**
 * Runs the statements of one command. An *ordered* batch stops at its first error, and an unordered one goes
 * on. Running each statement *alone* would cost a disk sync for each, so there are two faster ways with the
 * same results:
 * - Neighbours that each write one document commit together in one log entry, a *write block* (blocks.ts). A
 *   *write window* is the up to `WRITES_AT_ONCE` statements that are prepared together and cut into blocks.
 * - In an unordered batch, other neighbours run concurrently if they are independent (independence.ts).
 */
import { mayShareEntries } from '../../../account/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { type Doc, MongoError } from '../bson/index.ts';
import type { Collection, Namespace } from '../catalog/collection.ts';
import type { Operation } from '../operation.ts';
import {
  type Outcome,
  type Placed,
  type PointWrite,
  placed,
  runBlocks,
  type StatementsMax,
} from './blocks.ts';
import type { Independence } from './independence.ts';

/** Writes that start together share a group commit. */
export const WRITES_AT_ONCE = 256;
/** Each window of decided writes waits for other regions, so one takes a whole batch of an import. */
const DECIDED_AT_ONCE = 1_024;
/** The least size of a window after one that has ended early. */
const REACH_MIN = 8;

/** How the statements of one command join blocks. */
export interface BlockRules<Result, Prepared = PointWrite<Result>, Statement = Doc> {
  readonly statementsMax: StatementsMax;
  /** A cheap test of whether `prepare` is likely to succeed. */
  isCandidate(statement: Statement, collection: Collection): boolean;
  /** Undefined if the statement has to run alone after all. It may also throw the statement's error. */
  prepare(statement: Statement, collection: Collection): Prepared | undefined;
  /** The writes of the leading statements of a window, whose first is at the position `start`. */
  locate(prepared: Prepared[], start: number): PointWrite<Result>[] | Promise<PointWrite<Result>[]>;
  /** Called once for each statement that has ended in a block. */
  noteOutcome?(outcome: Outcome<Result>): void;
}

interface BatchOptions<Result> {
  readonly isOrdered: boolean;
  /** By default, that of the command. */
  readonly namespace?: Namespace;
  readonly results?: Map<number, Result> | undefined;
  /** Set if the statements are those of a retryable command. */
  readonly retry?: Operation['retry'];
}

/** Statements of which the first error fails the command. */
export class Batch<Result, Statement = Doc> {
  readonly statements: readonly Statement[];
  /** By position. */
  readonly results: Map<number, Result>;
  readonly isOrdered: boolean;
  protected readonly operation: Operation;
  readonly #namespace: Namespace | undefined;
  readonly #retry: Operation['retry'];
  /** The most statements of the next window. It shrinks, so that little is prepared in vain. */
  #reach = Infinity;
  /** How many statements run alone if the next window achieves nothing. */
  #aloneCount = 1;

  constructor(operation: Operation, statements: readonly Statement[], options: BatchOptions<Result>) {
    this.operation = operation;
    this.statements = statements;
    this.results = options.results ?? new Map();
    this.isOrdered = options.isOrdered;
    this.#namespace = options.namespace;
    this.#retry = options.retry;
  }

  get isStopped(): boolean {
    return false;
  }

  get mayUseBlocks(): boolean {
    const { transaction, services } = this.operation;
    const { account } = services.engine;
    // Blocks of one statement would follow each other. Without blocks, these statements run concurrently.
    if (!this.isOrdered && !mayShareEntries(account)) return false;
    return this.statements.length > 1 && !transaction;
  }

  fail(_position: number, reason: unknown): void {
    throw reason;
  }

  protected hasEnded(position: number): boolean {
    return this.results.has(position);
  }

  /**
   * Runs the unfinished statements, in blocks where `rules` allow that. In an unordered batch, the other
   * statements run concurrently with independent neighbours.
   */
  async run<Prepared>(
    execute: (statement: Statement, position: number) => Promise<Result>,
    independenceOf: (statement: Statement) => Independence | undefined,
    rules?: BlockRules<Result, Prepared, Statement>,
  ): Promise<void> {
    // No block begins before this position.
    let aloneUntil = this.mayUseBlocks ? 0 : Infinity;
    const attempt = async (position: number, statement: Statement) => {
      try {
        this.results.set(position, await execute(statement, position));
      } catch (error) {
        this.fail(position, error);
      }
    };
    const running: Promise<void>[] = [];
    const keys = new Set<string>();
    let kind: string | undefined;
    for (const [position, statement] of this.statements.entries()) {
      const collection = rules && position >= aloneUntil ? this.#beginsBlock(position, rules) : undefined;
      if (rules !== undefined && collection !== undefined) {
        await settleAll(running.splice(0));
        keys.clear();
        aloneUntil = await this.#runWindow(position, collection, rules);
        if (this.isStopped) return;
      }
      if (this.hasEnded(position)) continue;
      const own = this.isOrdered ? undefined : independenceOf(statement);
      // Neighbours of one kind with different keys run together. Any other statement waits for those first.
      const joins = own?.kind === kind && !(own?.key !== undefined && keys.has(own.key));
      if (running.length >= (joins ? WRITES_AT_ONCE : 1)) {
        await settleAll(running.splice(0));
        keys.clear();
      }
      if (position > 0 && running.length === 0) await this.operation.pause();
      kind = own?.kind;
      if (own?.key !== undefined) keys.add(own.key);
      if (own !== undefined) running.push(attempt(position, statement));
      else await attempt(position, statement);
      if (this.isStopped) return;
    }
    if (running.length > 0) await settleAll(running);
  }

  /** The collection, if the statements at `position` and after it can probably share a block. */
  #beginsBlock<Prepared>(
    position: number,
    rules: BlockRules<Result, Prepared, Statement>,
  ): Collection | undefined {
    const collection = this.operation.services.catalog.findAny(this.#namespace ?? this.operation.namespace);
    if (collection === undefined || collection.view !== undefined) return undefined;
    return [position, position + 1].every((at) => this.#isCandidate(at, collection, rules))
      ? collection
      : undefined;
  }

  #isCandidate<Prepared>(
    at: number,
    collection: Collection,
    rules: BlockRules<Result, Prepared, Statement>,
  ): boolean {
    const statement = this.statements[at];
    return statement !== undefined && !this.hasEnded(at) && rules.isCandidate(statement, collection);
  }

  /** Runs statements from `start` on in blocks. Returns the position before which the others run alone. */
  async #runWindow<Prepared>(
    start: number,
    collection: Collection,
    rules: BlockRules<Result, Prepared, Statement>,
  ): Promise<number> {
    const { operation, isOrdered } = this;
    const { statementsMax } = rules;
    const size = Math.min(this.#reach, operation.decided === undefined ? WRITES_AT_ONCE : DECIDED_AT_ONCE);
    const prepared: Prepared[] = [];
    for (let at = start; at < start + size && this.#isCandidate(at, collection, rules); at++) {
      if (prepared.length % (2 * statementsMax.shared) === 0) await operation.pause();
      const one = unlessInvalid(() => rules.prepare(this.statements[at] as Statement, collection));
      if (one === undefined) break;
      prepared.push(one);
    }
    const outcomes = new Map<number, Outcome<Result>>();
    const window = { operation, collection, statementsMax, retry: this.#retry, isOrdered, outcomes };
    const writes: Placed<Result>[] = [];
    const { runtime, keyTurns } = operation.services;
    const searchedMs = runtime.monotonicMs();
    const located = await rules.locate(prepared, start);
    const write = async (isOutdated: boolean): Promise<void> => {
      const current = isOutdated ? await rules.locate(prepared.slice(0, located.length), start) : located;
      for (const found of current) {
        const one = unlessInvalid(() => placed(window, start + writes.length, found));
        if (one === undefined) break;
        writes.push(one);
      }
      await runBlocks(window, writes);
    };
    const keys = located.flatMap(({ racedKey }) => racedKey ?? []);
    try {
      await (keys.length === 0 ? write(false) : keyTurns.during(collection, keys, searchedMs, write));
    } finally {
      for (const [at, outcome] of outcomes) {
        if ('result' in outcome) this.results.set(at, outcome.result);
        rules.noteOutcome?.(outcome);
      }
    }
    for (const { position } of writes) {
      const outcome = outcomes.get(position);
      if (outcome !== undefined && 'error' in outcome && !this.isStopped) this.fail(position, outcome.error);
    }
    // The statements that follow are probably alike, and trying each would keep them from running together.
    if (!isOrdered)
      return start + (writes.length < prepared.length || writes.length === 0 ? size : writes.length);
    return start + this.#advanceAfter(outcomes.size, prepared.length);
  }

  /** How far the next window lies ahead of one in which `endedCount` statements have ended. */
  #advanceAfter(endedCount: number, preparedCount: number): number {
    this.#reach =
      endedCount < preparedCount ? Math.max(REACH_MIN, 2 * endedCount, preparedCount >> 1) : 2 * this.#reach;
    const distance = endedCount > 0 ? endedCount : this.#aloneCount;
    this.#aloneCount = endedCount > 0 ? 1 : Math.min(WRITES_AT_ONCE, 2 * this.#aloneCount);
    return distance;
  }
}

/** An invalid statement runs alone, and meets its error again. */
export function unlessInvalid<T>(prepare: () => T): T | undefined {
  try {
    return prepare();
  } catch (error) {
    if (error instanceof MongoError || error instanceof DatabaseError) return undefined;
    throw error;
  }
}

/** Throws the first error only after all writes have ended, so that a retry knows which succeeded. */
export async function settleAll(writes: Promise<unknown>[]): Promise<void> {
  for (const outcome of await Promise.allSettled(writes))
    if (outcome.status === 'rejected') throw outcome.reason;
}
