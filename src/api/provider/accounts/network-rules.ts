/**
 * Virtual network filters and private endpoints. The server cannot enforce them, and records them only on
 * request.
 */
import { foldedRegionName } from '../../../account/index.ts';
import type { JsonObject } from '../../../base/index.ts';
import { childResource } from '../databases/child-resource.ts';
import { badRequest, found } from '../http/errors.ts';
import { empty, list, ok } from '../http/exchange.ts';
import { object, objects, required } from '../http/fields.ts';
import { ACCOUNT, sameName } from '../http/paths.ts';
import type { Call, Route } from '../http/route.ts';
import { apiOf, readSettings } from './recorded-settings.ts';

const CONNECTIONS = 'privateEndpointConnections';

/** Refuses the feature unless `--record-network-rules` is set, and then warns of it. */
export function admitUnenforced({ provider: { options }, param }: Call, feature: string): void {
  if (!options.settings?.recordNetworkRules)
    throw badRequest(`'${feature}' is not supported. A test server records it with --record-network-rules.`);
  options.logger.warn(`account ${param('account')}: ${feature} is recorded, and protects nothing`);
}

export const NETWORK_ROUTES: readonly Route[] = [
  ...readRoutes('privateLinkResources', links),
  ...readRoutes(CONNECTIONS, connections),
  {
    method: 'PUT',
    path: `${ACCOUNT}/${CONNECTIONS}/{name}`,
    async run(call) {
      admitUnenforced(call, CONNECTIONS);
      const given = required(object, call.body(), 'properties');
      const state = { actionsRequired: 'None', ...object(given, 'privateLinkServiceConnectionState') };
      const resource = childResource(call.id, {
        groupId: apiOf(call.account().record),
        ...given,
        privateLinkServiceConnectionState: state,
        provisioningState: 'Succeeded',
      });
      await replace(call, [resource]);
      return ok(resource);
    },
  },
  {
    method: 'DELETE',
    path: `${ACCOUNT}/${CONNECTIONS}/{name}`,
    run: (call) => replace(call, []).then(() => empty()),
  },
];

function readRoutes(segment: string, all: (call: Call) => JsonObject[]): Route[] {
  return [
    { method: 'GET', path: `${ACCOUNT}/${segment}`, run: (call) => list(all(call)) },
    {
      method: 'GET',
      path: `${ACCOUNT}/${segment}/{name}`,
      run: (call) =>
        ok(
          found(
            all(call).find((one) => isNamed(call, one)),
            call.id,
          ),
        ),
    },
  ];
}

function isNamed({ param }: Call, { name }: JsonObject): boolean {
  return sameName(String(name), param('name'));
}

function links(call: Call): JsonObject[] {
  const { id, record, hosted } = call.account();
  const groupId = apiOf(record);
  const regional = hosted.directory.state.regions.map(
    ({ name }) => `${record.name}-${foldedRegionName(name)}`,
  );
  const properties = {
    groupId,
    requiredMembers: [...regional, record.name],
    requiredZoneNames: [call.url.hostname],
  };
  return [childResource(`${id}/privateLinkResources/${groupId}`, properties)];
}

function connections(call: Call): JsonObject[] {
  return objects(call.account().record.settings, CONNECTIONS) ?? [];
}

async function replace(call: Call, entries: readonly JsonObject[]): Promise<void> {
  const { record } = call.account();
  const kept = connections(call).filter((one) => !isNamed(call, one));
  const settings = readSettings({ [CONNECTIONS]: [...kept, ...entries] }, record.settings);
  const release = call.provider.operations.lock([record.name]);
  await call.provider.accounts.amend(record, { settings }).finally(release);
}
