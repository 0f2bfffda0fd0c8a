import type { DatabaseError } from '../../../errors/index.ts';
import type { HttpHandler, HttpRefusal, HttpResponse, Runtime } from '../../../runtime/index.ts';
import { ActivityIds } from './activity-ids.ts';
import { failureResponse, refusalResponse } from './failure.ts';

/** Answers every request with `error`: for endpoints behind which there is no region. */
export function createRefusal(runtime: Runtime, error: DatabaseError): HttpHandler {
  const activityIds = new ActivityIds(runtime);
  return ({ target }) => failureResponse({ activityId: activityIds.next(), target }, error);
}

/** Answers malformed and oversized requests in the protocol's form, for a listener outside a region. */
export function createHttpRefusal(runtime: Runtime): (status: HttpRefusal) => HttpResponse {
  const activityIds = new ActivityIds(runtime);
  return (status) => refusalResponse(activityIds.next(), status);
}
