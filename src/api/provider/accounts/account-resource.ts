/** Renders an account as the JSON resource of Azure's resource-provider API. */

import { foldedRegionName, readRegions, securityOf, writeRegions } from '../../../account/index.ts';
import type { JsonObject } from '../../../base/index.ts';
import { accountResourceId } from '../../protocol/index.ts';
import type { HostedAccount } from '../hosted-account.ts';
import { object } from '../http/fields.ts';
import { sameName } from '../http/paths.ts';
import type { Call } from '../http/route.ts';
import type { AccountRecord } from '../store.ts';
import { showIdentity, showSettings } from './recorded-settings.ts';

/** The wire name of each key. */
export const KEY_NAMES = {
  primary: 'primaryMasterKey',
  secondary: 'secondaryMasterKey',
  primaryReadOnly: 'primaryReadonlyMasterKey',
  secondaryReadOnly: 'secondaryReadonlyMasterKey',
} as const;

const PERIMETER = 'SecuredByPerimeter';
const REGION_STATES = { joining: 'Creating', leaving: 'Deleting', offline: 'Offline' } as const;
/** Earlier API versions have `ipRangeFilter` in place of `ipRules`. */
const IP_RULES_VERSION = '2020-04-01';
/** The staleness bounds that Azure shows at consistency levels other than BoundedStaleness. */
const IDLE_BOUNDS = { maxStalenessPrefix: 100, maxIntervalInSeconds: 5 };

export function accountResource(call: Call, record: AccountRecord): JsonObject {
  const { name, group, location, kind, tags, capabilities, phase, plan, createdAt } = record;
  const hosted = call.provider.accounts.hostedOf(record);
  const running = call.provider.operations.isLocked(name) ? 'Updating' : 'Succeeded';
  const shown = new Set(capabilities);
  const version = object(record.settings, 'apiProperties')?.serverVersion;
  if (kind === 'MongoDB' && version !== '3.2') shown.add('EnableMongo');
  if (hosted?.directory.state.serverless) shown.add('EnableServerless');
  return {
    id: accountResourceId(name, group),
    name,
    type: 'Microsoft.DocumentDB/databaseAccounts',
    location,
    kind,
    tags,
    identity: showIdentity(record),
    ...(createdAt && { systemData: { createdAt } }),
    properties: {
      ...showSettings(record),
      provisioningState: phase ?? (hosted ? running : 'Failed'),
      databaseAccountOfferType: 'Standard',
      capabilities: [...shown].map((capability) => ({ name: capability })),
      ...(plan && { instanceId: plan.instanceId }),
      ...(hosted && { ...distribution(call, record, hosted), ...access(call, record, hosted) }),
    },
  };
}

function distribution({ url }: Call, record: AccountRecord, hosted: HostedAccount): JsonObject {
  const { id, regions, consistency, multipleWriteRegions, automaticFailover } = hosted.directory.state;
  const { totalThroughputLimit } = hosted.directory.state;
  const endpoints = hosted.endpoints(url.hostname);
  const urlOf = (address: string | undefined) =>
    address ? `${endpoints.protocol ?? url.protocol}//${address}/` : null;
  const failoverPolicies = regions.map(({ name }, failoverPriority) => ({
    id: `${id}-${foldedRegionName(name)}`,
    locationName: name,
    failoverPriority,
  }));
  const locations = regions.map(({ name, phase }, index) => ({
    ...failoverPolicies[index],
    documentEndpoint: urlOf(endpoints.regions.get(name)),
    provisioningState: phase === undefined ? 'Succeeded' : REGION_STATES[phase],
    isZoneRedundant: record.zoneRedundantRegions?.includes(name) ?? false,
  }));
  const among = (chosen: readonly { name: string }[]) =>
    locations.filter(({ locationName }) => chosen.some(({ name }) => name === locationName));
  return {
    documentEndpoint: urlOf(endpoints.global),
    ...Object.fromEntries(Object.entries(endpoints.apis).map(([api, at]) => [`${api}Endpoint`, urlOf(at)])),
    locations,
    readLocations: among(readRegions(hosted.directory.state)),
    writeLocations: among(writeRegions(hosted.directory.state)),
    failoverPolicies,
    enableMultipleWriteLocations: multipleWriteRegions,
    enableAutomaticFailover: automaticFailover,
    enablePerPartitionAutomaticFailover: hosted.directory.state.perPartitionFailover ?? false,
    enableBurstCapacity: hosted.directory.state.burstCapacity ?? false,
    ...(totalThroughputLimit !== undefined && { capacity: { totalThroughputLimit } }),
    consistencyPolicy: {
      defaultConsistencyLevel: consistency.level,
      maxStalenessPrefix: consistency.stalenessOperations,
      maxIntervalInSeconds: consistency.stalenessSeconds,
      // Only with one region: the Azure CLI sends the bounds back with a new level, and several regions need
      // larger ones.
      ...(consistency.level !== 'BoundedStaleness' && regions.length === 1 && IDLE_BOUNDS),
    },
  };
}

function access({ query }: Call, { createdAt, settings }: AccountRecord, hosted: HostedAccount): JsonObject {
  const security = securityOf(hosted.directory.state);
  const { ipRules, isPublic, disableLocalAuth, keys } = security;
  const hasPerimeter = sameName(String(settings?.publicNetworkAccess), PERIMETER);
  const generations = Object.entries(KEY_NAMES).flatMap(([kind, name]) => {
    const time = keys[kind as keyof typeof keys]?.atMs ?? createdAt;
    return time === undefined ? [] : [[name, { generationTime: new Date(time).toISOString() }]];
  });
  return {
    ...(String(query.get('api-version')) < IP_RULES_VERSION
      ? { ipRangeFilter: ipRules.join(',') }
      : { ipRules: ipRules.map((ipAddressOrRange) => ({ ipAddressOrRange })) }),
    publicNetworkAccess: isPublic ? 'Enabled' : hasPerimeter ? PERIMETER : 'Disabled',
    disableLocalAuth,
    disableKeyBasedMetadataWriteAccess: security.disableKeyBasedMetadataWriteAccess ?? false,
    keysMetadata: Object.fromEntries(generations),
  };
}
