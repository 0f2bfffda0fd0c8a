import { DatabaseError, type ErrorCode, type ErrorDetails } from '../../errors/index.ts';
import type { ResultHead } from '../messages.ts';

/**
 * An error of a request that reached a partition. Like a result, it has a *result head*: the session token,
 * the charge and the range that the response's headers report. Clients keep the session token of such an
 * error, because a 404 or 409 also shows them a state of the data.
 */
export class ResultError extends DatabaseError {
  readonly head: ResultHead;

  constructor(code: ErrorCode, message: string, head: ResultHead, details: ErrorDetails = {}) {
    super(code, message, details);
    this.head = head;
  }

  /** Adds a head to a DatabaseError that has none. Other errors are returned unchanged. */
  static withHead(error: unknown, head: ResultHead): unknown {
    if (!(error instanceof DatabaseError) || error instanceof ResultError) return error;
    return ResultError.at(error, head);
  }

  /** The same failure, charged `factor` times; errors without a charge pass through as they are. */
  static withCharge(error: unknown, factor: number): unknown {
    if (!(error instanceof ResultError)) return error;
    return ResultError.at(error, { ...error.head, charge: error.head.charge * factor });
  }

  /** The same failure with another session token. */
  static withToken(error: ResultError, sessionToken: string): ResultError {
    return ResultError.at(error, { ...error.head, sessionToken });
  }

  /** A copy of the error with this head, replacing any earlier one. */
  static at(error: DatabaseError, head: ResultHead): ResultError {
    const { retryAfterMs, additionalInfo, substatus, scriptLog } = error;
    return new ResultError(error.code, error.message, head, {
      cause: error,
      substatus,
      scriptLog,
      ...(retryAfterMs === undefined ? {} : { retryAfterMs }),
      ...(additionalInfo === undefined ? {} : { additionalInfo }),
    });
  }
}
