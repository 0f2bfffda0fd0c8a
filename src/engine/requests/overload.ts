/** Refusals of a write that had no effect, and that only a busy region or a contended item has caused. */
import { DatabaseError } from '../../errors/index.ts';

/** An error keeps only its code and message on the way between processes. */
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
