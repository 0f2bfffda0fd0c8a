/** Translates errors into MongoDB's codes, labels and reply fields. */
import { DatabaseError, type ErrorCode } from '../../errors/index.ts';
import type { ApiContext } from '../protocol/index.ts';
import { type CodeName, type Doc, doc, MongoError } from './bson/index.ts';

const ENGINE_CODES: Partial<Record<ErrorCode, CodeName>> = {
  Unauthorized: 'Unauthorized',
  Forbidden: 'Unauthorized',
  WriteForbidden: 'NotWritablePrimary',
  RegionGone: 'ShutdownInProgress',
  ServiceUnavailable: 'HostUnreachable',
  HomeMoved: 'HostUnreachable',
  RegionDown: 'HostUnreachable',
  ReplicaOutdated: 'HostUnreachable',
  ReadSessionNotAvailable: 'HostUnreachable',
  // Splits, shard moves or leader changes interrupted every attempt before the operation had any effect.
  PartitionKeyRangeGone: 'HostUnreachable',
  NotFound: 'NamespaceNotFound',
  OwnerNotFound: 'NamespaceNotFound',
  IntendedContainerMismatch: 'NamespaceNotFound',
  NameCacheStale: 'NamespaceNotFound',
  // Not retryable without a retry record: the write may have been applied.
  RequestTimeout: 'MaxTimeMSExpired',
  Conflict: 'ConflictingOperationInProgress',
  PreconditionFailed: 'WriteConflict',
  RetryWith: 'WriteConflict',
  RequestEntityTooLarge: 'BSONObjectTooLarge',
  ResponseTooLarge: 'BSONObjectTooLarge',
  InternalServerError: 'InternalError',
  NotImplemented: 'CommandNotSupported',
};
const RETRYABLE = new Set([
  'NotPrimaryNoSecondaryOk',
  'NotWritablePrimary',
  'ShutdownInProgress',
  'HostUnreachable',
]);

/**
 * Errors that get the label TransientTransactionError. Drivers see a label only on the error of a whole
 * command.
 */
const TRANSIENT = ['WriteConflict', 'NoSuchTransaction', 'SnapshotUnavailable'];

type FaultSink = Pick<ApiContext, 'onFault'>;

export function isEngineError(error: unknown, ...codes: ErrorCode[]): boolean {
  return error instanceof DatabaseError && codes.includes(error.code);
}

/** Converts any error to MongoDB's form. An unexpected one is also reported to `sink` as a fault. */
export function toMongoError(error: unknown, sink: FaultSink): MongoError {
  if (error instanceof MongoError) return error;
  if (!(error instanceof DatabaseError)) {
    sink.onFault(error);
    return new MongoError('InternalError', 'Internal server error');
  }
  if (error.kind.status !== 429) return new MongoError(ENGINE_CODES[error.code] ?? 'BadValue', error.message);
  const retryAfterMs = Math.ceil(error.retryAfterMs ?? 0);
  return new MongoError(
    'TooManyRequests',
    `Error=16500, RetryAfterMs=${retryAfterMs}, Details='${error.message}'`,
  );
}

/** Whether the error fails a whole write command instead of one of its statements. */
export function isCommandError({ codeName }: MongoError): boolean {
  return (
    RETRYABLE.has(codeName) ||
    ['MaxTimeMSExpired', 'Interrupted', 'TransactionTooOld', ...TRANSIENT].includes(codeName)
  );
}

/** An element of `writeErrors`. */
export function writeError(index: number, { code, message, details }: MongoError): Doc {
  return new Map([...doc({ index, code, errmsg: message }), ...(details ?? [])]);
}

/** The reply to a failed command, with the label that tells drivers what they may retry. */
export function errorReply(error: unknown, sink: FaultSink, command?: Doc): Doc {
  const { code, codeName, message, details } = toMongoError(error, sink);
  const label = command && labelOf(codeName, command);
  const errMsg = command?.has('customAction') ? message : undefined;
  const reply = doc({ ok: 0, errmsg: message, errMsg, code, codeName, errorLabels: label && [label] });
  return new Map([...reply, ...(details ?? [])]);
}

function labelOf(codeName: string, command: Doc): string | undefined {
  if (['ChangeStreamFatalError', 'ChangeStreamHistoryLost'].includes(codeName))
    return 'NonResumableChangeStreamError';
  const isTransaction = command.has('autocommit');
  if (isTransaction && TRANSIENT.includes(codeName)) return 'TransientTransactionError';
  if (!RETRYABLE.has(codeName)) return undefined;
  // A region that is stopping may have logged the commit: the driver may retry the commit, but not the
  // transaction.
  const mayBeCommitted = command.has('commitTransaction') && codeName === 'HostUnreachable';
  if (isTransaction && !mayBeCommitted) return 'TransientTransactionError';
  if (command.has('txnNumber')) return 'RetryableWriteError';
  return command.has('getMore') ? 'ResumableChangeStreamError' : undefined;
}
