/** The batch of an insert, update or delete command, and its reply. */
import { PartialWriteError } from '../../protocol/index.ts';
import { bsonSize, type Doc, MongoError } from '../bson/index.ts';
import { isCommandError, isEngineError, toMongoError, writeError } from '../error-reply.ts';
import type { Operation } from '../operation.ts';
import { WRITE_BATCH_MAX } from '../wire/message.ts';
import { Batch } from './batch.ts';

/**
 * Once the errors reach this size, later ones lose their text, so that the reply stays within the message
 * limit.
 */
const ERROR_BYTES_MAX = 1 << 20;

/** Collects the errors of its statements. A retry starts with the results of the earlier attempt. */
export class WriteBatch<Result> extends Batch<Result> {
  /** By position. */
  readonly #errors = new Map<number, Doc>();
  #errorBytes = 0;
  /** Set if this region stopped taking writes during the batch. */
  #stepDown: MongoError | undefined;

  constructor(operation: Operation, field: string) {
    super(operation, operation.documents(field) ?? operation.missing(field), {
      isOrdered: operation.flag('ordered', true) || operation.transaction !== undefined,
      retry: operation.retry,
      results: operation.completed as Map<number, Result> | undefined,
    });
    if (this.statements.length === 0 || this.statements.length > WRITE_BATCH_MAX)
      throw new MongoError('InvalidLength', `Write batch sizes must be between 1 and ${WRITE_BATCH_MAX}.`);
  }

  override get isStopped(): boolean {
    return this.isOrdered && this.#errors.size > 0;
  }

  protected override hasEnded(position: number): boolean {
    return super.hasEnded(position) || this.#errors.has(position);
  }

  /** Records a statement's error, or throws it if it concerns the whole command. */
  override fail(position: number, reason: unknown): void {
    const error = toMongoError(reason, this.operation.services);
    const isStepDown = error.codeName === 'NotWritablePrimary' || error.codeName === 'ShutdownInProgress';
    // The next primary of a planned failover has the retry records, so the driver can send the command again.
    if (error.codeName === 'NotWritablePrimary' && this.operation.retry !== undefined) throw error;
    if (isStepDown && this.operation.transaction === undefined) this.#stepDown = error;
    else if (isCommandError(error) && !(reason instanceof PartialWriteError))
      throw isEngineError(reason, 'RequestTimeout') ? reason : error;
    const entry = writeError(
      position,
      this.#errorBytes < ERROR_BYTES_MAX ? error : new MongoError(error.code, ''),
    );
    this.#errorBytes += bsonSize(entry);
    this.#errors.set(position, entry);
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
