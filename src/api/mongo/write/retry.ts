/**
 * Retryable writes. A statement's result is logged with its write, as a retry record. A retry finds that
 * record and returns the result instead of writing again.
 *
 * The record lies in the partition that was written to. In a sharded collection a retry may choose another
 * partition, so it searches all of them first. With several shards, an earlier attempt may also still be
 * running elsewhere. So each attempt makes an *attempt claim*, a number that it registers in the shards
 * during that search, and a shard accepts only the write of the highest claim.
 */

import { asBuffer } from '../../../base/index.ts';
import type { Change, PartitionScope, Retried, RetryKey, RetryResult } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { PartitionKey } from '../../../resource/index.ts';
import { type Doc, decodeDocument, encodeDocument, MongoError } from '../bson/index.ts';
import { type Collection, UNSHARDED } from '../catalog/collection.ts';
import type { Operation } from '../operation.ts';

/** In the result of a write to a sharded collection: its shard key value, as JSON text. */
const SHARD_KEY = '$key';
/** In the result of an update that changed nothing. */
const IDLE = '$idle';

/** Thrown in place of a write that an earlier attempt has made. */
export class AlreadyExecuted {
  readonly writeCount: number;
  readonly result: Doc;
  /** Whether it was an update that changed nothing. */
  readonly isIdle: boolean;

  constructor(writeCount: number, result: Doc) {
    this.writeCount = writeCount;
    this.isIdle = result.delete(IDLE);
    this.result = result;
  }
}

/** For use in `catch`: returns an `AlreadyExecuted`, and rethrows any other error. */
export function earlierAttempt(error: unknown): AlreadyExecuted {
  if (error instanceof AlreadyExecuted) return error;
  throw error;
}

/** What a retry needs to know of a write, from the document before and after it. */
type Describe = (before: Doc | undefined, after: Doc | undefined) => Doc | undefined;

/** One statement of a retryable write, or the commit of a transaction. It makes at most one log entry. */
export class RetryableStatement {
  key: RetryKey;
  /** The claim under which the statement last found no earlier attempt, if it has made one. */
  claim: number | undefined;
  /** Set if the filter names one `_id`, so that every attempt finds the same document. */
  isById = false;
  readonly #operation: Operation;
  readonly #describe: Describe | undefined;

  private constructor(operation: Operation, key: RetryKey, describe: Describe | undefined) {
    this.#operation = operation;
    this.key = key;
    this.#describe = describe;
  }

  /** Undefined unless the command is retryable. */
  static of(operation: Operation, statement: number, describe?: Describe): RetryableStatement | undefined {
    if (operation.retry === undefined) return undefined;
    const { session, sequence } = operation.retry;
    return new RetryableStatement(operation, { session, sequence, statement }, describe);
  }

  /** Returns `change` with the statement's result attached, for the retry record. */
  withResult(change: Change, partitionKey: PartitionKey, before?: Doc, after?: Doc): Change {
    if (!isLogged(change)) return change;
    const isIdle = change.kind === 'keep';
    const result = encodeResult(this.#describe?.(before, isIdle ? before : after), partitionKey, isIdle);
    return result === undefined ? change : { result, ...change };
  }

  /**
   * Searches all partitions for the statement's retry record. Use it when a retry may target another
   * partition than the first attempt did.
   * @throws AlreadyExecuted
   */
  async requireFirstAttempt(collection: Collection): Promise<void> {
    const { items } = this.#operation.services.engine;
    await this.#requireNoRecord(
      collection,
      await items.readRetry({ path: collection.path, retry: this.key }),
    );
  }

  /**
   * Like `requireFirstAttempt`, but also fences any attempt that is still running, for example on another
   * node. Call it before the write.
   */
  async claimFirstAttempt(collection: Collection): Promise<void> {
    const operation = this.#operation;
    const { engine, runtime } = operation.services;
    if (engine.account.shards === undefined) return this.requireFirstAttempt(collection);
    for (;;) {
      // The random fraction tells the attempts apart.
      operation.claim ??= runtime.random();
      const { claim } = operation;
      const answer = await engine.items.readRetry({ path: collection.path, retry: this.key, claim });
      await this.#requireNoRecord(collection, answer);
      const { highestClaim = claim } = answer;
      if (highestClaim === Infinity) throw superseded();
      this.claim = claim;
      if (highestClaim <= claim) return;
      if (operation.claim < highestClaim) operation.claim = Math.floor(highestClaim) + 1 + runtime.random();
      await operation.pause();
    }
  }

  /** Tells all partitions of the write, so that the one with an earlier attempt takes that back. */
  async logWitnesses({ path }: Collection, partitionKey: PartitionKey, time: number): Promise<void> {
    const { items } = this.#operation.services.engine;
    try {
      for (const isBesideWrite of [false, true])
        await items.readRetry({ path, retry: this.key, witnessOf: { partitionKey, time, isBesideWrite } });
    } catch (error) {
      // The write has taken effect, so its client must not get a refusal. The statement is counted instead.
      if (!(error instanceof DatabaseError)) throw error;
    }
  }

  async #requireNoRecord(collection: Collection, found: RetryResult): Promise<void> {
    const [{ lacksWriter, isDecided }, [row]] = [found, found.rows];
    if (lacksWriter !== undefined && !this.isById && (lacksWriter || this.#operation.mayHaveMoved))
      this.key = { ...this.key, owesWitnesses: true };
    const { items } = this.#operation.services.engine;
    if (row === undefined) return;
    const text = resultOf(row).get(SHARD_KEY);
    const partitionKey = typeof text === 'string' ? [JSON.parse(text)] : UNSHARDED;
    // The reply has to wait for the first attempt's commit and write concern, as a write would. A decided
    // attempt counts only once a majority has it. If a takeover cancels it instead, the record is gone.
    const target = collection.target({ partitionKey, id: '~' }, this.key);
    const confirming = isDecided ? { ...target, awaitsMajority: true } : target;
    recordAttempt(this.#operation, target, await items.modify(confirming, () => ({ kind: 'keep' })));
  }
}

/** An update that changes nothing is logged too, if other regions are to replay it. */
export function isLogged(change: Change): boolean {
  return change.kind !== 'keep' || change.program !== undefined;
}

/** The stored form of a write's result. */
export function encodeResult(
  own: Doc | undefined,
  [shardValue]: PartitionKey,
  isIdle = false,
): Buffer | undefined {
  const given = isIdle ? new Map(own).set(IDLE, true) : own;
  const result = shardValue === undefined ? given : new Map(given).set(SHARD_KEY, JSON.stringify(shardValue));
  return result && encodeDocument(result);
}

/** Charges a write and notes its position. @throws AlreadyExecuted if the engine recognized a retry. */
export function recordAttempt(operation: Operation, scope: PartitionScope, head: Retried): void {
  operation.recordWrite(scope, head);
  if (head.earlier === undefined) return;
  if (head.earlier === 'superseded') throw superseded();
  const result = resultOf(head.earlier.result);
  result.delete(SHARD_KEY);
  throw new AlreadyExecuted(head.earlier.writeCount, result);
}

function superseded(): MongoError {
  return new MongoError('TransactionTooOld', 'The session has already used a higher txnNumber');
}

function resultOf(bytes: Uint8Array): Doc {
  return bytes.length === 0 ? new Map() : decodeDocument(asBuffer(bytes));
}
