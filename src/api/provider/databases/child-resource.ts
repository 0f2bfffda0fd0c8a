/** The envelope of the resources below an account. */
import type { JsonObject } from '../../../base/index.ts';
import { badRequest } from '../http/errors.ts';
import { object, required } from '../http/fields.ts';
import { ACCOUNT } from '../http/paths.ts';
import type { Call } from '../http/route.ts';

/**
 * Wraps `properties` as a resource. Below the account, the segments of its id alternate between types and
 * names.
 */
export function childResource(id: string, properties: JsonObject): JsonObject {
  const segments = id.split('/').slice(ACCOUNT.split('/').length);
  const types = segments.filter((_, index) => index % 2 === 0);
  return {
    id,
    name: segments.at(-1) ?? '',
    type: `Microsoft.DocumentDB/databaseAccounts/${types.join('/')}`,
    properties,
  };
}

export function systemProperties({ rid, etag, ts }: { rid: string; etag: string; ts: number }): JsonObject {
  return { _rid: rid, _etag: etag, _ts: ts };
}

/** The `resource` of a PUT, whose id must be the name in the path. */
export function resourceOf(call: Call, name: string): JsonObject {
  const resource = required(object, object(call.body(), 'properties'), 'resource');
  if (resource.id !== name) throw badRequest(`The resource's id must be '${name}', as in the path.`);
  return resource;
}
