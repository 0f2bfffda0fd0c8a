import { DatabaseError } from '../../../errors/index.ts';
import type { HttpRefusal, HttpRequest, HttpResponse, Runtime } from '../../../runtime/index.ts';
import { clientOf } from '../../protocol/index.ts';
import { ActivityIds } from './activity-ids.ts';
import { failureResponse, refusalResponse } from './failure.ts';
import { isReadOnly } from './request-kind.ts';

export type Refusal = (request: HttpRequest) => HttpResponse;

/** Answers every request with `error`, for an endpoint that has no region behind it. */
export function createRefusal(runtime: Runtime, error: DatabaseError): Refusal {
  const activityIds = new ActivityIds(runtime);
  return (request) =>
    failureResponse({ activityId: activityIds.next(), target: request.target }, redirecting(request, error));
}

/**
 * Answers the requests that never reached a region because it is down. Clients retry them elsewhere. After a
 * 503 the .NET client would return with its last attempt, and so keep a session token that died with the
 * region.
 */
export function createRegionDownRefusal(
  runtime: Runtime,
  message: string,
  hasOtherRegions: () => boolean = () => false,
): Refusal {
  const down = createRefusal(runtime, new DatabaseError('RegionDown', message));
  const gone = createRefusal(runtime, new DatabaseError('RegionGone', message));
  return (request) => (clientOf(request).movesWithSession && hasOtherRegions() ? gone : down)(request);
}

/**
 * Answers the requests that a region had begun when it went down. Clients repeat a request after 503, so a
 * write, which may have taken effect, gets 408.
 */
export function createInterruptedRefusal(runtime: Runtime, regionDown: Refusal): Refusal {
  const message = 'The region stopped answering; whether a write took effect is unknown.';
  const unknownOutcome = createRefusal(runtime, new DatabaseError('RequestTimeout', message));
  return (request) => (isReadOnly(request) ? regionDown : unknownOutcome)(request);
}

/**
 * In a region that has left, a write gets 403/3 in place of 403/1008. With one write region, the .NET and
 * Java clients turn to another region after 403/1008 only for a read.
 */
export function redirecting(request: HttpRequest, error: unknown): unknown {
  if (!(error instanceof DatabaseError) || error.code !== 'RegionGone') return error;
  return isReadOnly(request) ? error : new DatabaseError('WriteForbidden', error.message);
}

/** Answers malformed and oversized requests in the protocol's form, for a listener outside a region. */
export function createHttpRefusal(runtime: Runtime): (status: HttpRefusal) => HttpResponse {
  const activityIds = new ActivityIds(runtime);
  return (status) => refusalResponse(activityIds.next(), status);
}
