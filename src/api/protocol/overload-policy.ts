/**
 * When an API retries an operation that the engine has refused with 429, and for how long.
 *
 * The engine *throttles* for a *rate limit*, when a budget of request units is used up, and for *overload*,
 * when the region is busy or an item is contended. A throttled operation has had no effect. An API retries it
 * only if the client would not, or could not do so safely.
 */
import { isOverload } from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';

/**
 * How long an API retries. Two cases have no limit here: a request that a budget has admitted waits for its
 * other budgets, and MongoDB's work on a whole collection waits out all throttling.
 */
export const RETRY_LIMITS_MS = {
  /** Overload of a write in `RequestSteps`, counted from the start of the request. */
  overloadedStep: 4_000,
  /** Any throttling of a request that has already written, counted from its last completed step. */
  partlyWritten: 10_000,
  /**
   * A rate limit that nobody has asked for, before a MongoDB command begins. This is longer than any debt of
   * a budget lasts, and well within the lifetime of a transaction.
   */
  impliedRateLimit: 30_000,
  /**
   * Overload of a MongoDB write. A driver's retry makes the shard refuse the command's earlier attempts for
   * much longer than this, so an earlier attempt cannot wait that out and then write too.
   */
  overloadedCommand: 60_000,
} as const;

export const RETRY_DELAY_MS_MIN = 10;

export function isThrottled(error: unknown): error is DatabaseError {
  return error instanceof DatabaseError && error.kind.status === 429;
}

/** Whether a budget has refused the operation. */
export function isRateLimit(error: unknown): error is DatabaseError {
  return error instanceof DatabaseError && error.code === 'TooManyRequests' && !isOverload(error);
}

/** The wait that the engine has asked for, but at least `leastMs`. */
export function retryDelayMs({ retryAfterMs = 0 }: DatabaseError, leastMs = RETRY_DELAY_MS_MIN): number {
  return Math.max(leastMs, retryAfterMs);
}
