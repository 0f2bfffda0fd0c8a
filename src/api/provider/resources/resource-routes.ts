/** The generic list routes: all resources, and all resource providers. */
import { foldedRegionName } from '../../../account/index.ts';
import type { JsonObject } from '../../../base/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import { SUBSCRIPTION_ID } from '../../protocol/index.ts';
import { found } from '../http/errors.ts';
import { list, ok } from '../http/exchange.ts';
import { object, objects } from '../http/fields.ts';
import { GROUP, SUBSCRIPTION, sameName } from '../http/paths.ts';
import type { Call, Route } from '../http/route.ts';
import { LOCATIONS } from '../subscription/locations.ts';
import { meetsTagTerms, meetsTerm, readFilter, TAG_TERMS } from './filter.ts';
import { RESOURCE_TYPES } from './resource-types.ts';

const ACCOUNT_TYPE = 'Microsoft.DocumentDB/databaseAccounts';
/** As in Azure, the list has no child resources. */
const LISTED_TYPES = [ACCOUNT_TYPE, 'Microsoft.Insights/metricAlerts', 'Microsoft.Insights/actionGroups'];
/** Clients use the first of these. Every route also accepts other versions. */
const API_VERSIONS = ['2025-10-15', '2024-11-15', '2021-10-15'];
const TERMS = ['resourcegroup eq', 'resourcetype eq', 'name eq', 'location eq'];

const PROVIDERS = [...new Set(RESOURCE_TYPES.map((type) => type.replace(/\/.*/, '')))].map((namespace) => ({
  id: `/subscriptions/${SUBSCRIPTION_ID}/providers/${namespace}`,
  namespace,
  registrationState: 'Registered',
  registrationPolicy: 'RegistrationFree',
  resourceTypes: RESOURCE_TYPES.filter((type) => type.startsWith(`${namespace}/`)).map((type) => ({
    resourceType: type.slice(namespace.length + 1),
    locations: type === ACCOUNT_TYPE ? LOCATIONS.map(({ name }) => name) : [],
    apiVersions: API_VERSIONS,
  })),
}));

export const RESOURCE_ROUTES: readonly Route[] = [
  { method: 'GET', path: `${SUBSCRIPTION}/resources`, run: listResources },
  { method: 'GET', path: `${GROUP}/resources`, run: listResources },
  { method: 'GET', path: `${SUBSCRIPTION}/providers`, run: () => list(PROVIDERS) },
  { method: 'GET', path: `${SUBSCRIPTION}/providers/{namespace}`, run: readProvider },
  { method: 'POST', path: `${SUBSCRIPTION}/providers/{namespace}/register`, run: readProvider },
];

function readProvider({ param }: Call): HttpResponse {
  const provider = PROVIDERS.find(({ namespace }) => sameName(namespace, param('namespace')));
  return ok(found(provider, `The resource provider '${param('namespace')}'`, 'InvalidResourceNamespace'));
}

async function listResources(call: Call): Promise<HttpResponse> {
  const filter = readFilter(call.query, [...TERMS, ...TAG_TERMS]);
  const scope = call.id.replace(/\/resources$/, '');
  const resources: JsonObject[] = [];
  for (const type of call.caller.isConfined ? [ACCOUNT_TYPE] : LISTED_TYPES) {
    const page = await call.provider.send(call, { method: 'GET', id: `${scope}/providers/${type}` });
    for (const { properties, ...resource } of objects(page, 'value') ?? []) {
      const provisioningState = Object(properties).provisioningState ?? 'Succeeded';
      resources.push({
        ...resource,
        location: foldedRegionName(String(resource.location)),
        provisioningState,
      });
    }
  }
  return list(resources.filter((resource) => passes(resource, filter)));
}

function passes(resource: JsonObject, filter: ReadonlyMap<string, string>): boolean {
  return (
    meetsTerm(filter, 'resourcegroup eq', String(resource.id).split('/')[4]) &&
    meetsTerm(filter, 'resourcetype eq', resource.type) &&
    meetsTerm(filter, 'name eq', resource.name) &&
    foldedRegionName(filter.get('location eq') ?? String(resource.location)) === resource.location &&
    meetsTagTerms(filter, object(resource, 'tags'))
  );
}
