/**
 * Runs the statements of one insert, update or delete command, and collects their results and errors.
 *
 * An *ordered* batch stops at its first error, and an unordered one goes on. Running each statement *alone*
 * would cost a disk sync for each, so there are two faster ways with the same results:
 * - Neighbours that each name their document commit together in one log entry, a *write block* (blocks.ts). A
 *   *write window* is the up to `WRITES_AT_ONCE` statements that are prepared together and cut into blocks.
 * - In an unordered batch, other neighbours run concurrently if they are independent (independence.ts).
 */
import { mayShareEntries } from '../../../account/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { PartialWriteError } from '../../protocol/index.ts';
import { bsonSize, type Doc, MongoError } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import { isCommandError, isEngineError, toMongoError, writeError } from '../error-reply.ts';
import type { Operation } from '../operation.ts';
import { WRITE_BATCH_MAX } from '../wire/message.ts';
import { type BlockRules, type Outcome, type Placed, placed, runBlocks } from './blocks.ts';
import type { Independence } from './independence.ts';

/** Writes that start together share a group commit. */
export const WRITES_AT_ONCE = 256;
/** Each window of decided writes waits for other regions, so one takes a whole batch of an import. */
const DECIDED_AT_ONCE = 1_024;
/**
 * Once the errors reach this size, later ones lose their text, so that the reply stays within the message
 * limit.
 */
const ERROR_BYTES_MAX = 1 << 20;

/** The statements of an insert, update or delete command, with their results and errors. */
export class WriteBatch<Result> {
  readonly statements: readonly Doc[];
  /** By position. For a retried command, it starts with the results of the earlier attempt. */
  readonly results: Map<number, Result>;
  readonly isOrdered: boolean;
  readonly #operation: Operation;
  /** By position. */
  readonly #errors = new Map<number, Doc>();
  #errorBytes = 0;
  /** Set if this region stopped taking writes during the batch. */
  #stepDown: MongoError | undefined;

  constructor(operation: Operation, field: string) {
    this.#operation = operation;
    this.statements = operation.documents(field) ?? operation.missing(field);
    this.results = (operation.completed ?? new Map()) as Map<number, Result>;
    this.isOrdered = operation.flag('ordered', true) || operation.transaction !== undefined;
    if (this.statements.length === 0 || this.statements.length > WRITE_BATCH_MAX)
      throw new MongoError('InvalidLength', `Write batch sizes must be between 1 and ${WRITE_BATCH_MAX}.`);
  }

  get isStopped(): boolean {
    return this.isOrdered && this.#errors.size > 0;
  }

  get mayUseBlocks(): boolean {
    const { transaction, services } = this.#operation;
    const { account } = services.engine;
    // Blocks of one statement would follow each other. Without blocks, these statements run concurrently.
    if (!this.isOrdered && !mayShareEntries(account)) return false;
    return this.statements.length > 1 && !transaction;
  }

  /** Records a statement's error, or throws it if it concerns the whole command. */
  fail(position: number, reason: unknown): void {
    const error = toMongoError(reason, this.#operation.services);
    const isStepDown = error.codeName === 'NotWritablePrimary' || error.codeName === 'ShutdownInProgress';
    // The next primary of a planned failover has the retry records, so the driver can send the command again.
    if (error.codeName === 'NotWritablePrimary' && this.#operation.retry !== undefined) throw error;
    if (isStepDown && this.#operation.transaction === undefined) this.#stepDown = error;
    else if (isCommandError(error) && !(reason instanceof PartialWriteError))
      throw isEngineError(reason, 'RequestTimeout') ? reason : error;
    const entry = writeError(
      position,
      this.#errorBytes < ERROR_BYTES_MAX ? error : new MongoError(error.code, ''),
    );
    this.#errorBytes += bsonSize(entry);
    this.#errors.set(position, entry);
  }

  /**
   * Runs the unfinished statements, in blocks where `rules` allow that. In an unordered batch, the other
   * statements run concurrently with independent neighbours.
   */
  async run(
    execute: (statement: Doc, position: number) => Promise<Result>,
    independenceOf: (statement: Doc) => Independence | undefined,
    rules?: BlockRules<Result>,
  ): Promise<void> {
    // No block begins before this position.
    let aloneUntil = this.mayUseBlocks ? 0 : Infinity;
    const attempt = async (position: number, statement: Doc) => {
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
      if (this.results.has(position) || this.#errors.has(position)) continue;
      const own = this.isOrdered ? undefined : independenceOf(statement);
      // Neighbours of one kind with different keys run together. Any other statement waits for those first.
      const joins = own?.kind === kind && !(own?.key !== undefined && keys.has(own.key));
      if (running.length >= (joins ? WRITES_AT_ONCE : 1)) {
        await settleAll(running.splice(0));
        keys.clear();
      }
      if (position > 0 && running.length === 0) await this.#operation.pause();
      kind = own?.kind;
      if (own?.key !== undefined) keys.add(own.key);
      if (own !== undefined) running.push(attempt(position, statement));
      else await attempt(position, statement);
      if (this.isStopped) return;
    }
    if (running.length > 0) await settleAll(running);
  }

  /** The collection, if the statements at `position` and after it can probably share a block. */
  #beginsBlock(position: number, rules: BlockRules<Result>): Collection | undefined {
    const collection = this.#operation.services.catalog.findAny(this.#operation.namespace);
    if (collection === undefined || collection.view !== undefined) return undefined;
    return [position, position + 1].every((at) => this.#isCandidate(at, collection, rules))
      ? collection
      : undefined;
  }

  #isCandidate(position: number, collection: Collection, rules: BlockRules<Result>): boolean {
    const statement = this.statements[position];
    return statement !== undefined && !this.results.has(position) && rules.isCandidate(statement, collection);
  }

  /** Runs statements from `start` on in blocks. Returns the position before which the others run alone. */
  async #runWindow(start: number, collection: Collection, rules: BlockRules<Result>): Promise<number> {
    const operation = this.#operation;
    const limit = start + (operation.decided === undefined ? WRITES_AT_ONCE : DECIDED_AT_ONCE);
    const outcomes = new Map<number, Outcome<Result>>();
    const window = { operation, collection, rules, isOrdered: this.isOrdered, outcomes };
    const prepared: Placed<Result>[] = [];
    for (let at = start; at < limit && this.#isCandidate(at, collection, rules); at++) {
      if (prepared.length % (2 * rules.statementsMax.shared) === 0) await operation.pause();
      const one = unlessInvalid(() => {
        const write = rules.prepare(this.statements[at] as Doc, collection);
        return write && placed(window, at, write);
      });
      if (one === undefined) break;
      prepared.push(one);
    }
    // The statements that follow are probably alike, and trying each would keep them from running together.
    if (prepared.length === 0) return limit;
    try {
      await runBlocks(window, prepared);
    } finally {
      for (const [at, outcome] of outcomes) if ('result' in outcome) this.results.set(at, outcome.result);
    }
    for (const { position } of prepared) {
      const outcome = outcomes.get(position);
      if (outcome !== undefined && 'error' in outcome && !this.isStopped) this.fail(position, outcome.error);
    }
    return start + prepared.length;
  }

  /** Adds `writeErrors` to the command's counts. */
  reply(counts: Doc): Doc {
    if (this.#errors.size === 0) return counts;
    // Fail the whole command only if nothing was written: a driver retries it on the next primary, which
    // could repeat finished statements.
    if (this.#stepDown !== undefined && this.results.size === 0) throw this.#stepDown;
    return counts.set(
      'writeErrors',
      [...this.#errors.values()].sort((a, b) => Number(a.get('index')) - Number(b.get('index'))),
    );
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
