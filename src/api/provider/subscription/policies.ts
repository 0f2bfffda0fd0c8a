/**
 * The built-in policy definitions, and the translation of their assignments into geo-fences, which limit an
 * account's regions.
 */
import { describeViolation, fenceAgainst, type GeoFence } from '../../../account/index.ts';
import type { JsonObject } from '../../../base/index.ts';
import { groupId } from '../../protocol/index.ts';
import { badRequest, ProviderError } from '../http/errors.ts';
import { object, required, text, texts } from '../http/fields.ts';
import { isWithin, sameName } from '../http/paths.ts';
import { LOCATIONS, locationNamed } from './locations.ts';

export interface PolicyDefinition {
  readonly name: string;
  readonly displayName: string;
  /** The name of its list parameter. */
  readonly parameter: string;
  /** The regions that one entry of the list allows. */
  readonly expand: (entry: string) => string[];
}

const BY_LOCATION = {
  parameter: 'listOfAllowedLocations',
  expand: (entry: string) => (entry === 'global' ? [] : [locationNamed(entry).name]),
};

/** The first two have the names of Azure's built-in definitions. */
export const DEFINITIONS: readonly PolicyDefinition[] = [
  { name: 'e56962a6-4747-49cd-b67b-bf8b01975c4c', displayName: 'Allowed locations', ...BY_LOCATION },
  {
    name: '0473574d-2d43-4217-aefe-941fcdf7e684',
    displayName: 'Azure Cosmos DB allowed locations',
    ...BY_LOCATION,
  },
  {
    name: 'allowed-clouds',
    displayName: 'Allowed clouds',
    parameter: 'clouds',
    expand: (entry) => regionsIn('cloud', entry),
  },
  {
    name: 'allowed-boundaries',
    displayName: 'Allowed data residency boundaries',
    parameter: 'boundaries',
    expand: (entry) => regionsIn('boundary', entry),
  },
];

function regionsIn(area: 'cloud' | 'boundary', given: string): string[] {
  const regions = LOCATIONS.filter((location) => sameName(location[area], given)).map(({ name }) => name);
  if (regions.length > 0) return regions;
  const known = [...new Set(LOCATIONS.map((location) => location[area]))].join(', ');
  throw badRequest(`There is no ${area} '${given}'; there are ${known}.`);
}

/** Undefined for an assignment that denies nothing. @throws ProviderError 400 for an invalid one. */
export function fenceOf(assignment: JsonObject): GeoFence | undefined {
  const properties = required(object, assignment, 'properties');
  const definitionId = required(text, properties, 'policyDefinitionId');
  const definition = DEFINITIONS.find(({ name }) => sameName(name, definitionId.replace(/^.*\//, '')));
  if (definition === undefined)
    throw new ProviderError(
      400,
      'PolicyDefinitionNotFound',
      `There is no policy definition '${definitionId}'.`,
    );
  if (texts(properties, 'notScopes')?.length) throw badRequest("'notScopes' is not supported.");
  const parameters = object(properties, 'parameters');
  const entries = required(texts, required(object, parameters, definition.parameter), 'value');
  const allowed = [...new Set(entries)].flatMap(definition.expand);
  const effect = text(object(parameters, 'policyEffect'), 'value') ?? 'deny';
  if (/^(audit|disabled)$/i.test(effect) || properties.enforcementMode === 'DoNotEnforce') return undefined;
  return { name: String(assignment.name), allowed, assignment };
}

/** Whether the assignment's scope is the given one or contains it. */
export function appliesTo(assignment: JsonObject, scope: string): boolean {
  return isWithin(scope, String(text(object(assignment, 'properties'), 'scope')));
}

export function policyFences(assignments: readonly JsonObject[], group: string): GeoFence[] {
  return assignments.filter((one) => appliesTo(one, groupId(group))).flatMap((one) => fenceOf(one) ?? []);
}

/** @throws ProviderError 403, naming the policy. */
export function demandAllowed(
  account: string,
  fences: readonly GeoFence[],
  regions: readonly string[],
): void {
  for (const region of regions) {
    const fence = fenceAgainst(fences, region);
    if (fence === undefined) continue;
    const info = {
      policyAssignmentName: fence.name,
      policyAssignmentId: fence.assignment?.id ?? null,
      policyDefinitionId: object(fence.assignment, 'properties')?.policyDefinitionId ?? null,
    };
    throw new ProviderError(403, 'RequestDisallowedByPolicy', describeViolation(fence, region), {
      target: account,
      additionalInfo: [{ type: 'PolicyViolation', info }],
    });
  }
}
