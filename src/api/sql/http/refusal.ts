import { DatabaseError } from '../../../errors/index.ts';
import type { HttpHandler, HttpRefusal, HttpRequest, HttpResponse, Runtime } from '../../../runtime/index.ts';
import { ActivityIds } from './activity-ids.ts';
import { failureResponse, refusalResponse } from './failure.ts';
import { isQuery, isQueryPlan } from './query-request.ts';

/** Answers every request with `error`: for endpoints behind which there is no region. */
export function createRefusal(runtime: Runtime, error: DatabaseError): HttpHandler {
  const activityIds = new ActivityIds(runtime);
  return (request) =>
    failureResponse({ activityId: activityIds.next(), target: request.target }, redirecting(request, error));
}

/**
 * In a region that has left, a write gets 403/3 in place of 403/1008. With one write region, the .NET and
 * Java clients turn to another region after 403/1008 only for a read.
 */
export function redirecting(request: HttpRequest, error: unknown): unknown {
  if (!(error instanceof DatabaseError) || error.code !== 'RegionGone') return error;
  const isRead = ['GET', 'HEAD'].includes(request.method) || isQuery(request) || isQueryPlan(request);
  return isRead ? error : new DatabaseError('WriteForbidden', error.message);
}

/** Answers malformed and oversized requests in the protocol's form, for a listener outside a region. */
export function createHttpRefusal(runtime: Runtime): (status: HttpRefusal) => HttpResponse {
  const activityIds = new ActivityIds(runtime);
  return (status) => refusalResponse(activityIds.next(), status);
}
