/**
 * Logical sessions: their open transactions and running retryable writes, in memory. The durable retry
 * records are in write/retry.ts.
 *
 * A driver numbers each retryable write and each transaction of a session with a rising `txnNumber`, and
 * repeats the number when it retries. A `Session` here is the state of the latest number. A higher number
 * replaces it, and aborts its transaction.
 */

import { refusesStrictly } from '../../protocol/index.ts';
import { type Doc, keyOf, MongoError } from '../bson/index.ts';
import { nameOf } from '../catalog/namespace.ts';
import { isEngineError } from '../error-reply.ts';
import type { Command, Operation, Services, SessionTable } from '../operation.ts';
import { unauthorized } from '../users/authorize.ts';
import { mayEnd } from '../users/rights.ts';
import { isCommitted, settleCommit } from './commit-outcome.ts';
import { MovedSessions } from './moved-sessions.ts';
import { SnapshotReads } from './snapshot-reads.ts';
import { Transaction } from './transaction.ts';
import { noSuchTransaction, writeConflict } from './transaction-errors.ts';

export const SESSION_TIMEOUT_MINUTES = 30;
const SESSIONS_MAX = 100_000;
const ID_LENGTH_MAX = 256;

interface Session {
  readonly id: string;
  readonly userId: string | undefined;
  readonly txnNumber: number;
  /** The number of the newest connection when the command arrived. */
  readonly newestConnection: number;
  /**
   * Whether this node also got the previous number, and the client has not reconnected since, as a driver
   * does for a retry.
   */
  readonly isConsecutive: boolean;
  readonly startedMs: number;
  readonly transaction: Transaction | undefined;
  readonly completed: Map<number, unknown>;
  readonly written: Operation['written'];
  /** The latest attempt of a retryable write, which a retry waits for. */
  attempt: Promise<Doc> | undefined;
  /**
   * The start time of the last command whose earlier attempts are all known here; undefined if there was
   * none.
   */
  knownMs: number | undefined;
}

export class Sessions implements SessionTable {
  readonly snapshots = new SnapshotReads();
  readonly #sessions = new Map<string, Session>();
  readonly #moved = new MovedSessions();
  readonly #transactionMemory = { bytes: 0 };

  /** Runs a command that has a `txnNumber`. */
  run(operation: Operation, command: Command): Promise<Doc> {
    const session = this.#sessionOf(operation);
    operation.written = session.written;
    const isTransaction = operation.body.has('autocommit');
    const isRecorded = !isTransaction || operation.name === 'commitTransaction';
    if (isRecorded) operation.retry = { session: session.id, sequence: session.txnNumber };
    if (operation.name === 'commitTransaction' && isTransaction) return commit(operation, command, session);
    if (isTransaction) return runInTransaction(operation, command, session.transaction);
    operation.completed = session.completed;
    const attempt = async () => {
      try {
        const isTakeover = command.access === 'write' && this.#moved.mayHaveMoved(operation, session.knownMs);
        if (isTakeover) await this.#moved.takeOver(operation);
        operation.mayHaveMoved = isTakeover || !session.isConsecutive;
        session.knownMs = operation.startedMs;
        return await command.run(operation);
      } catch (error) {
        throw asRetryable(operation, error);
      } finally {
        // A takeover may cancel these statements, so a retry must ask for their retry records.
        if (operation.isUnconfirmed) session.completed.clear();
      }
    };
    session.attempt = session.attempt?.then(attempt, attempt) ?? attempt();
    return session.attempt;
  }

  noteForwarded(services: Services, id: string): void {
    if (id.length <= ID_LENGTH_MAX) this.#moved.noteForwarded(services, id);
  }

  get hasOpenTransaction(): boolean {
    return this.#sessions.values().some(({ transaction }) => transaction?.isActive === true);
  }

  /** Whether this node has seen the session reach this `txnNumber`. */
  knows(id: string, txnNumber: number): boolean {
    return (this.#sessions.get(id)?.txnNumber ?? -1) >= txnNumber;
  }

  /** Whether the session's transaction of this number began here. */
  holds(id: string, txnNumber: number): boolean {
    const session = this.#sessions.get(id);
    return session?.txnNumber === txnNumber && session.transaction !== undefined;
  }

  renew({ startedMs }: Operation, lsids: readonly Doc[]): void {
    for (const lsid of lsids) this.#sessions.get(idOf(lsid))?.transaction?.renew(startedMs);
  }

  /** Ends the given sessions, or all, as far as the client may. */
  end(by: Operation, lsids?: readonly Doc[]): void {
    for (const id of lsids?.map(idOf) ?? this.#sessions.keys()) {
      if (!mayEnd(by, 'Session', this.#sessions.get(id)?.userId)) continue;
      this.#sessions.get(id)?.transaction?.abort();
      this.#sessions.delete(id);
    }
  }

  expire(nowMs: number): void {
    this.snapshots.expire(nowMs);
    for (const [id, { startedMs, transaction }] of this.#sessions) {
      transaction?.expire(nowMs);
      if (nowMs - startedMs > SESSION_TIMEOUT_MINUTES * 60_000) this.#sessions.delete(id);
    }
  }

  #sessionOf(operation: Operation): Session {
    const id = idOf(operation.document('lsid') ?? operation.missing('lsid'));
    const txnNumber = operation.count('txnNumber') ?? operation.missing('txnNumber');
    const known = this.#sessions.get(id);
    if (known !== undefined && known.userId !== operation.client.userId) {
      if (operation.name !== 'abortTransaction' || !mayEnd(operation, 'Session', known.userId))
        throw unauthorized(operation);
    }
    if (known?.txnNumber === txnNumber) return known;
    if (known !== undefined && txnNumber < known.txnNumber)
      throw new MongoError('TransactionTooOld', `txnNumber ${txnNumber} is less than ${known.txnNumber}`);
    if (known === undefined && this.#sessions.size >= SESSIONS_MAX)
      throw new MongoError('TooManyLogicalSessions', `A region holds at most ${SESSIONS_MAX} sessions`);
    known?.transaction?.abort();
    const { startedMs, written } = operation;
    const isStart = operation.flag('startTransaction');
    const transaction = isStart
      ? new Transaction(operation, this.#transactionMemory, { session: id, sequence: txnNumber })
      : undefined;
    const session = {
      id,
      userId: operation.client.userId,
      txnNumber,
      newestConnection: operation.services.connections.totalCreated,
      isConsecutive: known?.txnNumber === txnNumber - 1 && operation.client.id <= known.newestConnection,
      startedMs,
      transaction,
      written,
      completed: new Map(),
      attempt: undefined,
      knownMs: known?.knownMs,
    };
    this.#sessions.set(id, session);
    return session;
  }
}

/**
 * Turns a timeout into a retryable error where that is safe. A write of unknown outcome, as after a leader
 * change, may be sent again if it carries a retry record. So may a transaction that has not begun to commit.
 */
function asRetryable({ retry, transaction, name }: Operation, error: unknown): unknown {
  const isSafe = retry !== undefined || (transaction !== undefined && name !== 'commitTransaction');
  if (!isSafe || !isEngineError(error, 'RequestTimeout')) return error;
  return new MongoError('HostUnreachable', (error as Error).message);
}

function idOf(lsid: Doc): string {
  const id = keyOf(lsid.get('id') ?? null);
  if (id.length > ID_LENGTH_MAX) throw new MongoError('BadValue', 'The session id is too long for a UUID');
  return id;
}

/** A transaction may create a collection, and indexes on one that it has created and left empty. */
function mayCreate(operation: Operation, transaction: Transaction): boolean {
  const { name, services } = operation;
  const { creations } = transaction;
  if (name !== 'create' && name !== 'createIndexes') return false;
  if (refusesStrictly(services, 'mongo', `The command ${name} in a transaction`)) return false;
  // MongoDB creates only ordinary collections in a transaction.
  if (name === 'create') return !['viewOn', 'timeseries', 'capped'].some((option) => operation.value(option));
  const collection = services.catalog.find(operation.namespace);
  if (collection === undefined) return true;
  const names = (operation.documents('indexes') ?? []).map((spec) => spec.get('name'));
  if (names.every((one) => collection.indexes.some((index) => index.name === one))) return true;
  if (creations.has(collection) && !transaction.hasWritten(collection)) return true;
  const kind = creations.has(collection) ? 'non-empty' : 'existing';
  throw new MongoError(
    'OperationNotSupportedInTransaction',
    `Cannot create new indexes on ${kind} collection ${nameOf(collection.path)} in a transaction.`,
  );
}

/**
 * Runs `commitTransaction`. Any attempt that succeeds publishes the collections that the transaction created.
 */
async function commit(operation: Operation, command: Command, session: Session): Promise<Doc> {
  const { id, txnNumber, transaction } = session;
  if (transaction === undefined) {
    // Drivers send every repeated commit with a write concern, so one without is the first attempt.
    const outcome = operation.body.has('writeConcern')
      ? settleCommit(operation, operation.startedMs - SESSION_TIMEOUT_MINUTES * 60_000)
      : isCommitted(operation);
    const hasCommitted = await outcome.catch((error: unknown) => {
      throw asRetryable(operation, error);
    });
    if (!hasCommitted) throw noSuchTransaction();
  }
  const reply =
    transaction === undefined ? new Map() : await runInTransaction(operation, command, transaction);
  if (!operation.isUnconfirmed) await operation.services.provisionals.publish(id, txnNumber);
  return reply;
}

/** Runs a statement in a transaction. Any error aborts the transaction. */
async function runInTransaction(
  operation: Operation,
  command: Command,
  transaction: Transaction | undefined,
): Promise<Doc> {
  if (transaction === undefined) throw noSuchTransaction();
  const { creations } = transaction;
  const isCommit = operation.name === 'commitTransaction';
  transaction.adopt(operation);
  try {
    if (!command.isTransactional && !mayCreate(operation, transaction))
      throw new MongoError(
        'OperationNotSupportedInTransaction',
        `Cannot run '${operation.name}' in a transaction.`,
      );
    if (!isCommit) transaction.requireActive();
    if (command.access === 'write' || command.followsReadPreference) await transaction.enter(operation);
    const reply = await command.run(operation);
    if (reply.has('writeErrors') && creations.isOvertaken) throw writeConflict();
    if (reply.has('writeErrors')) transaction.abort();
    else if (transaction.isActive && transaction.isSkewed) await transaction.validate(operation);
    return reply;
  } catch (error) {
    const isOvertaken = !isCommit && transaction.isActive && creations.isOvertaken;
    transaction.abort();
    throw isOvertaken ? writeConflict() : asRetryable(operation, error);
  } finally {
    // Wait for the deletion, so that the client's next transaction finds the names free, even in another
    // process.
    if (creations.discarded !== undefined) await creations.discarded;
  }
}
