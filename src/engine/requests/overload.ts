/**
 * Errors for a write that was refused, without effect, only because the region is busy or an item is
 * contended.
 */
import { DatabaseError } from '../../errors/index.ts';

/**
 * `isOverload` compares messages, because the class of an error does not survive the trip between processes.
 */
const MESSAGES = {
  backpressure: 'The region is catching up with earlier writes.',
  contention: 'The transaction could not be validated in time, and had no effect.',
} as const;

export function overloaded(cause: keyof typeof MESSAGES, retryAfterMs: number): DatabaseError {
  return new DatabaseError('TooManyRequests', MESSAGES[cause], { retryAfterMs });
}

/** False for a refusal by provisioned throughput. */
export function isOverload(error: unknown): boolean {
  return error instanceof DatabaseError && Object.values<string>(MESSAGES).includes(error.message);
}
