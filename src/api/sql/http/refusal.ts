import type { DatabaseError } from '../../../errors/index.ts';
import type { HttpHandler, Runtime } from '../../../runtime/index.ts';
import { ActivityIds } from './activity-ids.ts';
import { failureResponse } from './failure.ts';

/** Answers every request with `error`: for endpoints behind which there is no region. */
export function createRefusal(runtime: Runtime, error: DatabaseError): HttpHandler {
  const activityIds = new ActivityIds(runtime);
  return ({ target }) => failureResponse({ activityId: activityIds.next(), target }, error);
}
