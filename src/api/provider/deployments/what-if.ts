/** Compares the resources that a template wants with those that exist. */
import { foldedRegionName } from '../../../account/index.ts';
import { isJsonObject, type Json, type JsonObject } from '../../../base/index.ts';
import { unlessMissing } from '../http/errors.ts';
import { typeOfId } from '../http/paths.ts';
import type { InnerRequest } from '../http/route.ts';
import type { Pass } from './template-run.ts';
import { canonical, measure, memberOf, UNKNOWN } from './values.ts';

/**
 * Entries that the server adds to an indexing policy and to a collection's indexes. The comparison ignores
 * them.
 */
const IMPLICIT = /^\{"path":"\/\\"_etag\\"\/\?"\}$|^\{"key":\{"keys":\["_id"\]\}/;
/**
 * Compared only if the resource has them: child resources have no location or tags, and only accounts have a
 * kind and an identity.
 */
const ENVELOPE = ['location', 'tags', 'kind', 'identity'];

/** The what-if result for one resource. Only the properties that the template names are compared. */
export async function changeOf({ call, work }: Pass, request: InnerRequest): Promise<JsonObject> {
  const { id, apiVersion, body = {} } = request;
  const after = { id, name: id.replace(/^.*\//, ''), type: typeOfId(id), ...body };
  if (id.includes(UNKNOWN)) return { resourceId: id, changeType: 'Deploy', after };
  const before = await call.provider.send(call, { method: 'GET', id, apiVersion }).catch(unlessMissing);
  if (before === undefined) return { resourceId: id, changeType: 'Create', after };
  await work.step(measure(before).characters);
  const wanted = Object.entries(body).filter(([name]) => name in before || !ENVELOPE.includes(name));
  const delta = differences('', Object.fromEntries(wanted), before);
  return { resourceId: id, changeType: delta.length > 0 ? 'Modify' : 'NoChange', before, after, delta };
}

function differences(path: string, after: Json, before: Json | undefined): JsonObject[] {
  if (isJsonObject(after) && (isJsonObject(before) || before === undefined)) {
    const prefix = path && `${path}.`;
    return Object.entries(after).flatMap(([name, value]) =>
      differences(prefix + name, value, memberOf(before, name)),
    );
  }
  if (isSame(path, after, before)) return [];
  return [
    { path, propertyChangeType: before === undefined ? 'Create' : 'Modify', before: before ?? null, after },
  ];
}

function isSame(path: string, after: Json, before: Json | undefined): boolean {
  if (Array.isArray(after)) {
    const [wanted = [], existing = []] = [after, Array.isArray(before) ? before : []].map((all) =>
      ordered(path, all),
    );
    return (
      wanted.length === existing.length &&
      wanted.every((one, at) => differences(path, one, existing[at]).length === 0)
    );
  }
  if (/(^location|\.locationName)$/.test(path))
    return foldedRegionName(String(after)) === foldedRegionName(String(before));
  if (/\.(indexingMode|order|orderBy|kind|type)$/.test(path))
    return `${after}`.toLowerCase() === `${before}`.toLowerCase();
  return (
    after === before || (after === false && before === undefined) || String(after) === JSON.stringify(before)
  );
}

/**
 * Puts a list in a comparable order: the server lists regions by priority, and columns in an order of its
 * own.
 */
function ordered(path: string, all: readonly Json[]): Json[] {
  const explicit = all.filter((one) => !IMPLICIT.test(canonical(one)));
  const key = path.endsWith('.locations')
    ? 'failoverPriority'
    : path.endsWith('.columns')
      ? 'name'
      : undefined;
  if (key === undefined) return explicit;
  return explicit.sort((a, b) => (String(memberOf(a, key)) < String(memberOf(b, key)) ? -1 : 1));
}
