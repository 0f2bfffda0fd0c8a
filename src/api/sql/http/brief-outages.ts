/**
 * While the region that decides a write is briefly away, a 503 would cost some clients much more than the
 * outage. They get an error after which they send the write again: 449, or inside a bulk request 429.
 */
import { DatabaseError } from '../../../errors/index.ts';
import type { HttpRequest } from '../../../runtime/index.ts';
import { clientOf } from '../../protocol/index.ts';

/** Whether the write had no effect, and its client should repeat it. */
export function isBriefOutage(request: HttpRequest, error: unknown): error is DatabaseError {
  if (!(error instanceof DatabaseError) || error.code !== 'ServiceUnavailable') return false;
  return error.retryAfterMs !== undefined && clientOf(request).givesUpAtUnavailable;
}

export function retriedAs(code: 'RetryWith' | 'TooManyRequests', outage: DatabaseError): DatabaseError {
  return new DatabaseError(code, outage.message, { retryAfterMs: outage.retryAfterMs ?? 0 });
}
