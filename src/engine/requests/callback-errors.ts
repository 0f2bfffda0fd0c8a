/**
 * Carries an API's own error from its callback through the engine as a refusal. Such an error may reveal
 * stored data, so at Strong it must wait for the commit, and it must not count against availability.
 */
import { DatabaseError, findCause } from '../../errors/index.ts';

class CallbackError extends DatabaseError {}

/** Wraps what the callback throws, unless that is a DatabaseError. */
export function wrappingErrors<A, R>(callback: (argument: A) => R): (argument: A) => R {
  return (argument) => {
    try {
      return callback(argument);
    } catch (cause) {
      if (cause instanceof DatabaseError) throw cause;
      throw new CallbackError('BadRequest', 'The callback refused the operation.', { cause });
    }
  };
}

/** Throws the callback's own error if `error` wraps one, and otherwise `error`. */
export function rethrowUnwrapped(error: unknown): never {
  throw findCause(error, CallbackError)?.cause ?? error;
}

/** A callback throws this to abort an attempt that its caller repeats. Only the last attempt is counted. */
export const REPEAT = Symbol('the transaction will be repeated');

export function isRepeated(error: unknown): boolean {
  return findCause(error, CallbackError)?.cause === REPEAT;
}
