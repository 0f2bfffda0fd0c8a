import { PartialWriteError } from '../../protocol/index.ts';
import { bsonSize, type Doc, MongoError } from '../bson/index.ts';
import { isCommandError, isEngineError, toMongoError, writeError } from '../error-reply.ts';
import type { Operation } from '../operation.ts';
import { WRITE_BATCH_MAX } from '../wire/message.ts';
import { type BlockRules, blocksOf, runBlock } from './blocks.ts';
import type { Independence } from './independence.ts';

/** Writes that start together share a group commit. */
export const WRITES_AT_ONCE = 256;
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
  readonly #errors: Doc[] = [];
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
    return this.isOrdered && this.#errors.length > 0;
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
    this.#errors.push(entry);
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
    const blocks = rules && blocksOf(this.#operation, this.statements, rules);
    let failedUntil = 0;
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
      const end = blocks?.get(position);
      if (rules !== undefined && end !== undefined) {
        await settleAll(running.splice(0));
        keys.clear();
        if (!(await this.#attemptBlock(position, end, rules))) failedUntil = end;
        if (this.isStopped) return;
      }
      if (this.results.has(position) || position < failedUntil) continue;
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

  /** False if the block's statements have failed. Otherwise those without a result must run one by one. */
  async #attemptBlock(start: number, end: number, rules: BlockRules<Result>): Promise<boolean> {
    const block = this.statements.slice(start, end);
    if (block.some((_, at) => this.results.has(start + at))) return true;
    if (start > 0) await this.#operation.pause();
    try {
      const results = await runBlock(this.#operation, block, start, rules);
      for (const [at, result] of results.entries()) this.results.set(start + at, result);
      return true;
    } catch (error) {
      for (let position = start; position < end && !this.isStopped; position++) this.fail(position, error);
      return false;
    }
  }

  /** Adds `writeErrors` to the command's counts. */
  reply(counts: Doc): Doc {
    if (this.#errors.length === 0) return counts;
    // Fail the whole command only if nothing was written: a driver retries it on the next primary, which
    // could repeat finished statements.
    if (this.#stepDown !== undefined && this.results.size === 0) throw this.#stepDown;
    return counts.set(
      'writeErrors',
      this.#errors.sort((a, b) => Number(a.get('index')) - Number(b.get('index'))),
    );
  }
}

/** Throws the first error only after all writes have ended, so that a retry knows which succeeded. */
export async function settleAll(writes: Promise<unknown>[]): Promise<void> {
  for (const outcome of await Promise.allSettled(writes))
    if (outcome.status === 'rejected') throw outcome.reason;
}
