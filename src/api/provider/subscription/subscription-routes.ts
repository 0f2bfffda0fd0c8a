/**
 * The Resource Manager routes that clients need besides the provider's own: the subscription, its locations
 * and its resource groups.
 */
import { foldedRegionName } from '../../../account/index.ts';
import type { JsonObject } from '../../../base/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import { DEFAULT_GROUP, groupId, SUBSCRIPTION_ID } from '../../protocol/index.ts';
import { badRequest, found, ProviderError } from '../http/errors.ts';
import { empty, list, ok } from '../http/exchange.ts';
import { required, tagMap, text } from '../http/fields.ts';
import { GROUP, GROUP_TYPE, isWithin, NAMESPACE, SUBSCRIPTION, sameName } from '../http/paths.ts';
import type { Call, Route } from '../http/route.ts';
import { deleteAlertsOfGroup } from '../monitoring/insights-alerts.ts';
import { meetsTagTerms, readFilter, TAG_TERMS } from '../resources/filter.ts';
import type { ProviderState } from '../store.ts';
import { findLocation, LOCATIONS, type Location, locationNamed } from './locations.ts';

type Group = ProviderState['groups'][number];

const ID = `/subscriptions/${SUBSCRIPTION_ID}`;
const RESOURCE = {
  id: ID,
  subscriptionId: SUBSCRIPTION_ID,
  tenantId: 'adfs',
  displayName: 'Orrery',
  state: 'Enabled',
};
const GROUPS_MAX = 980;

export const SUBSCRIPTION_ROUTES: readonly Route[] = [
  { method: 'GET', path: '/tenants', run: () => list([{ id: '/tenants/adfs', tenantId: 'adfs' }]) },
  { method: 'GET', path: '/subscriptions', run: () => list([RESOURCE]) },
  { method: 'GET', path: SUBSCRIPTION, run: () => ok(RESOURCE) },
  { method: 'GET', path: `${SUBSCRIPTION}/locations`, run: () => list(LOCATIONS.map(subscriptionLocation)) },
  {
    method: 'GET',
    path: `${SUBSCRIPTION}${NAMESPACE}/locations`,
    run: () => list(LOCATIONS.map(providerLocation)),
  },
  {
    method: 'GET',
    path: `${SUBSCRIPTION}${NAMESPACE}/locations/{location}`,
    run: ({ param, id }) => ok(providerLocation(found(findLocation(param('location')), id))),
  },
  { method: 'GET', path: `${SUBSCRIPTION}/resourceGroups`, run: listGroups },
  { method: 'HEAD', path: GROUP, run: (call) => groupOf(call) && empty() },
  { method: 'GET', path: GROUP, run: (call) => ok(groupResource(groupOf(call))) },
  {
    method: 'PUT',
    path: GROUP,
    check: (call) => readGroup(call, call.body()),
    run: (call) => putGroup(call, call.body()),
  },
  { method: 'PATCH', path: GROUP, run: patchGroup },
  { method: 'DELETE', path: GROUP, run: deleteGroup },
];

function subscriptionLocation({ name: displayName, latitude, longitude, boundary }: Location): JsonObject {
  const name = foldedRegionName(displayName);
  const metadata = { geographyGroup: boundary, latitude: String(latitude), longitude: String(longitude) };
  return { id: `${ID}/locations/${name}`, name, displayName, metadata };
}

function providerLocation({ name }: Location): JsonObject {
  return {
    id: `${ID}${NAMESPACE}/locations/${foldedRegionName(name)}`,
    type: 'Microsoft.DocumentDB/locations',
    name,
    properties: {
      supportsAvailabilityZone: false,
      isSubscriptionRegionAccessAllowedForRegular: true,
      status: 'Online',
    },
  };
}

function listGroups({ provider, query }: Call): HttpResponse {
  const filter = readFilter(query, TAG_TERMS);
  return list(
    provider.store.state.groups.filter(({ tags }) => meetsTagTerms(filter, tags)).map(groupResource),
  );
}

function groupOf({ provider, param }: Call): Group {
  const group = provider.store.state.groups.find(({ name }) => sameName(name, param('group')));
  return found(group, `Resource group '${param('group')}'`, 'ResourceGroupNotFound');
}

function groupResource({ name, location, tags }: Group): JsonObject {
  return {
    id: groupId(name),
    name,
    type: GROUP_TYPE,
    location: foldedRegionName(location),
    tags,
    properties: { provisioningState: 'Succeeded' },
  };
}

function patchGroup(call: Call): Promise<HttpResponse> {
  const { location, tags } = groupOf(call);
  return putGroup(call, { location, tags: tagMap(call.body(), 'tags') ?? tags });
}

function readGroup(call: Call, body: JsonObject): Group {
  const name = call.param('group');
  if (!/^[\w.()-]{0,89}[\w()-]$/.test(name))
    throw badRequest("A resource group's name has at most 90 letters, digits and characters of _.()-");
  return {
    name,
    location: locationNamed(required(text, body, 'location')).name,
    tags: tagMap(body, 'tags') ?? {},
  };
}

function putGroup(call: Call, body: JsonObject): Promise<HttpResponse> {
  const group = readGroup(call, body);
  return call.provider.store.update(({ groups }) => {
    const existing = groups.find((one) => sameName(one.name, group.name));
    if (existing !== undefined)
      return ok(groupResource(Object.assign(existing, group, { name: existing.name })));
    if (groups.push(group) > GROUPS_MAX) throw badRequest(`At most ${GROUPS_MAX} resource groups can exist.`);
    return ok(groupResource(group), 201);
  });
}

/** Deletes the group with everything in it. */
function deleteGroup(call: Call): Promise<HttpResponse> {
  const { store, accounts, operations } = call.provider;
  const { name } = groupOf(call);
  if (name === DEFAULT_GROUP) throw badRequest("The default account's resource group cannot be deleted.");
  call.provider.deployments.demandIdle(groupId(name));
  const members = store.state.accounts.filter(({ group }) => group === name);
  const isOutside = (id: string) => !isWithin(id, groupId(name));
  const locks = members.map((member) => member.name);
  return operations.accept(call, locks, async () => {
    for (const member of members) await accounts.delete(member);
    await store.update((draft) => {
      if (draft.accounts.some(({ group }) => group === name))
        throw new ProviderError(409, 'Conflict', 'An account was created in the group during its deletion.');
      draft.groups = draft.groups.filter((group) => group.name !== name);
      draft.policies = draft.policies.filter(({ id }) => isOutside(String(id)));
      draft.locks = draft.locks.filter(({ scope }) => isOutside(scope));
      draft.deployments = draft.deployments.filter(({ id }) => isOutside(id));
      draft.extensions = Object.fromEntries(Object.entries(draft.extensions).filter(([id]) => isOutside(id)));
    });
    await deleteAlertsOfGroup(call);
  });
}
