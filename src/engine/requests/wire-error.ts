/**
 * An operation that another process has run must fail for its caller exactly as a local one would. So an
 * error travels with its details: the `head` of the response, such as its charge and session token, and for a
 * violated unique key, the key's name and the item that holds the value.
 */
import type { JsonObject } from '../../base/index.ts';
import {
  DatabaseError,
  type ErrorCode,
  type ErrorDetails,
  UniqueViolation,
  uniqueViolationOf,
} from '../../errors/index.ts';
import type { ResultHead } from '../messages.ts';
import { ResultError } from './result-error.ts';

/** A DatabaseError as plain data. */
export interface WireError {
  readonly code: ErrorCode;
  readonly message: string;
  readonly details: ErrorDetails;
  readonly head: ResultHead | undefined;
  readonly unique: readonly [keyName: string, holderId: string, values?: JsonObject | undefined] | undefined;
}

/** Keeps all that an API reads of an error. */
export function encodeError(error: DatabaseError): WireError {
  const { code, message, additionalInfo, retryAfterMs, substatus, scriptLog } = error;
  const violation = uniqueViolationOf(error);
  return {
    code,
    message,
    details: {
      substatus,
      ...(scriptLog !== undefined && { scriptLog }),
      ...(additionalInfo !== undefined && { additionalInfo }),
      ...(retryAfterMs !== undefined && { retryAfterMs }),
    },
    head: error instanceof ResultError ? error.head : undefined,
    unique: violation && [violation.keyName, violation.holderId, violation.values],
  };
}

/** The answer to a batch or bulk request, with the error of each failed operation converted. */
export function withErrors<A extends { readonly results: readonly unknown[] }, From>(
  answer: A,
  convert: (error: From) => unknown,
): A {
  const results = answer.results.map((one) =>
    typeof one === 'object' && one !== null && 'error' in one ? { error: convert(one.error as From) } : one,
  );
  return { ...answer, results };
}

/** The inverse of `encodeError`. */
export function decodeError({ code, message, details, head, unique }: WireError): DatabaseError {
  const error =
    unique === undefined ? new DatabaseError(code, message, details) : new UniqueViolation(...unique);
  return head === undefined ? error : ResultError.at(error, head);
}
