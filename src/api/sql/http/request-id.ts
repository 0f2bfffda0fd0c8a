import { crc32 } from 'node:zlib';
import { clusterVersionOf } from '../../../account/index.ts';
import type { RequestContext } from '../../../engine/index.ts';
import { clientOf } from '../../protocol/index.ts';
import type { Exchange } from './exchange.ts';
import { headerOf, type Mutable } from './request-headers.ts';

/** The cluster version from which all regions treat the retry records of requests alike. */
const VERSION = 4;
const GUID_DIGITS = /^(?!0+$)[0-9a-f]{32}$/i;

/**
 * Lets the engine recognize a copy of this write. Not for a bulk request: different ones share an activity
 * id, even with equal bodies.
 */
export function addRequestId({ request, route, service }: Exchange, context: Mutable<RequestContext>): void {
  if (!clientOf(request).repeatsWrites || clusterVersionOf(service.engine.account) < VERSION) return;
  const activity = headerOf(request, 'x-ms-activity-id')?.replaceAll('-', '') ?? '';
  if (!GUID_DIGITS.test(activity)) return;
  // An application can set the activity id itself, and keep it for several calls.
  const content = crc32(request.body, crc32(`${request.method} ${route.id}`));
  context.requestId = `${activity}${content.toString(36)}`;
}

/** A full write without a condition or trigger needs no record: its copy has the same effect. */
export function isIdempotent(write: { ifMatch?: string; ifNoneMatch?: string; triggers?: object }): boolean {
  return write.ifMatch === undefined && write.ifNoneMatch === undefined && write.triggers === undefined;
}
