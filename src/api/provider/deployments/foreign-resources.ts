/**
 * The resources of other providers, which a server with `--skip-foreign-resources` leaves out. Whatever a
 * template reads of one is UNKNOWN, and no resource is deployed with such a value.
 */
import type { Json } from '../../../base/index.ts';
import { ProviderError } from '../http/errors.ts';
import { typeOfId } from '../http/paths.ts';
import { isKnownType } from '../resources/resource-types.ts';
import { invalid, measure, memberOf, UNKNOWN } from './values.ts';

/** An unknown type of Cosmos DB's own provider is not foreign: the application would miss that resource. */
export function isForeign(id: string): boolean {
  return !isKnownType(typeOfId(id)) && !/^Microsoft\.DocumentDB\//i.test(typeOfId(id));
}

export function demandKnownType(id: string, type: string): void {
  if (isKnownType(typeOfId(id)) && !/\p{Cs}/u.test(id)) return;
  const advice = isForeign(id) ? ' With --skip-foreign-resources, the server skips it.' : '';
  throw new ProviderError(
    400,
    'InvalidResourceType',
    `The resource type '${type}' is not supported.${advice}`,
  );
}

/** Whether a resource gives a role to an identity that was skipped, so that nobody would miss it. */
export function grantsToSkipped(type: string, body: Json): boolean {
  return /RoleAssignments$/i.test(type) && memberOf(memberOf(body, 'properties'), 'principalId') === UNKNOWN;
}

/** For a run that is not dry. */
export function demandKnown(id: string, values: Json[]): void {
  if (id.includes(UNKNOWN) || measure(values).isUnknown)
    throw invalid('It needs a value of a resource that --skip-foreign-resources has skipped.');
}
