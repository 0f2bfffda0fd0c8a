/** Reads and validates the body of a request that creates or updates an account. */
import { isDeepStrictEqual } from 'node:util';
import {
  type AccountState,
  type ConsistencyLevel,
  checkConsistencyPolicy,
  foldedRegionName,
  NO_THROUGHPUT_LIMIT,
  REGION_NAMES,
  type Security,
  STALENESS_MIN,
} from '../../../account/index.ts';
import type { JsonObject } from '../../../base/index.ts';
import type { BackupPolicy } from '../../../monitor/index.ts';
import { isAddressRange } from '../../../runtime/index.ts';
import { badRequest } from '../http/errors.ts';
import { flag, integer, object, objects, required, tagMap, text } from '../http/fields.ts';
import type { AccountRecord } from '../store.ts';
import { backupPolicyOf, historyMinutesOf, readIdentity, readSettings } from './recorded-settings.ts';

/** The account as the request wants it. What the request leaves out stays as it is. */
export interface AccountRequest {
  /** By failover priority. */
  readonly regions: readonly string[] | undefined;
  readonly multipleWriteRegions: boolean;
  readonly automaticFailover: boolean;
  readonly perPartitionFailover: boolean | undefined;
  readonly burstCapacity: boolean | undefined;
  /** Only a new account can become serverless. */
  readonly serverless?: boolean;
  readonly totalThroughputLimit: number | undefined;
  /** See `AccountState.historyMinutes`. */
  readonly historyMinutes: number | undefined;
  readonly backupPolicy: BackupPolicy | undefined;
  readonly consistency: AccountState['consistency'];
  readonly security: Partial<Security>;
  readonly labels: Partial<
    Pick<AccountRecord, 'tags' | 'capabilities' | 'settings' | 'identity' | 'zoneRedundantRegions'>
  >;
}

type Current = Pick<AccountState, 'regions' | 'multipleWriteRegions' | 'automaticFailover' | 'consistency'>;

const NEW_ACCOUNT: Current = {
  regions: [],
  multipleWriteRegions: false,
  automaticFailover: false,
  consistency: {
    level: 'Session',
    stalenessOperations: STALENESS_MIN.several.operations,
    stalenessSeconds: STALENESS_MIN.several.seconds,
  },
};
const REGIONS_MAX = 8;
const IP_RULES_MAX = 1000;
/** Azure's default for the Table API. */
export const NEW_TABLE_ACCOUNT: Current = {
  ...NEW_ACCOUNT,
  consistency: { level: 'BoundedStaleness', stalenessOperations: 1_000_000, stalenessSeconds: 86_400 },
};

export function readAccountRequest(
  body: JsonObject,
  current = NEW_ACCOUNT,
  settings?: JsonObject,
): AccountRequest {
  const properties = object(body, 'properties') ?? {};
  // Accepting it would promise a protection that the server does not give.
  if (properties.keyVaultKeyUri) throw badRequest("'keyVaultKeyUri' is not supported.");
  if (objects(properties, 'cors')?.length) throw badRequest("'cors' is set for the whole server, by --cors.");
  const locations = objects(properties, 'locations');
  const regions = locations && readPriorities(locations, current);
  const regionCount = (regions ?? current.regions).length;
  if (regionCount > Math.max(REGIONS_MAX, current.regions.length))
    throw badRequest(`An account has at most ${REGIONS_MAX} regions.`);
  const multipleWriteRegions =
    flag(properties, 'enableMultipleWriteLocations') ?? current.multipleWriteRegions;
  const consistency = readConsistency(object(properties, 'consistencyPolicy'), current.consistency);
  const isUnchanged =
    isDeepStrictEqual(consistency, current.consistency) && regionCount <= current.regions.length;
  const isUnsafe = isUnchanged || consistency.level !== 'BoundedStaleness';
  const tags = tagMap(body, 'tags');
  const capabilities = objects(properties, 'capabilities')?.map((one) => required(text, one, 'name'));
  const identity = readIdentity(body);
  const zoneRedundantRegions = locations
    ?.filter((entry) => String(entry.isZoneRedundant).toLowerCase() === 'true')
    .map((entry) => regionNamed(required(text, entry, 'locationName'), current));
  const recorded = readSettings(properties, settings);
  const tlsVersion = text(properties, 'minimalTlsVersion');
  if (tlsVersion !== undefined && !/^Tls(11|12)?$/i.test(tlsVersion))
    throw badRequest("'minimalTlsVersion' must be Tls, Tls11 or Tls12.");
  return {
    regions,
    multipleWriteRegions,
    automaticFailover: flag(properties, 'enableAutomaticFailover') ?? current.automaticFailover,
    perPartitionFailover: flag(properties, 'enablePerPartitionAutomaticFailover'),
    burstCapacity: flag(properties, 'enableBurstCapacity'),
    totalThroughputLimit: readThroughputLimit(properties),
    historyMinutes: historyMinutesOf(recorded),
    backupPolicy: backupPolicyOf(recorded),
    consistency: checkConsistencyPolicy(consistency, { regionCount, multipleWriteRegions, isUnsafe }),
    security: readSecurity(properties),
    labels: {
      ...(tags && { tags }),
      ...(capabilities && { capabilities }),
      ...(identity && { identity }),
      ...(zoneRedundantRegions && { zoneRedundantRegions }),
      settings: recorded,
    },
  };
}

/** The account's or the catalogue's spelling of a region. */
export function regionNamed(given: string, { regions } = NEW_ACCOUNT): string {
  const known = [...regions.map(({ name }) => name), ...REGION_NAMES];
  const name = known.find((one) => foldedRegionName(one) === foldedRegionName(given));
  if (name === undefined) throw badRequest(`The requested region '${given}' is not supported.`);
  return name;
}

/** Region names in the order of their priorities, which may have gaps. */
export function readPriorities(entries: readonly JsonObject[], current: Current): string[] {
  const ranked = entries
    .map((entry) => ({
      name: regionNamed(required(text, entry, 'locationName'), current),
      priority: integer(entry, 'failoverPriority') ?? 0,
    }))
    .sort((a, b) => a.priority - b.priority);
  const names = ranked.map(({ name }) => name);
  if (names.length === 0 || new Set(names).size < names.length)
    throw badRequest('The list of locations must have at least one region, and none twice.');
  if (ranked[0]?.priority !== 0 || new Set(ranked.map(({ priority }) => priority)).size < ranked.length)
    throw badRequest('Failover priorities must be unique, and the lowest must be 0.');
  return names;
}

/** Clients send staleness bounds with every level, but they apply only at BoundedStaleness. */
function readConsistency(
  policy: JsonObject | undefined,
  old: Current['consistency'],
): Current['consistency'] {
  if (policy === undefined) return old;
  const level = required(text, policy, 'defaultConsistencyLevel') as ConsistencyLevel;
  if (level !== 'BoundedStaleness') return { ...old, level };
  return {
    level,
    stalenessOperations: integer(policy, 'maxStalenessPrefix') ?? old.stalenessOperations,
    stalenessSeconds: integer(policy, 'maxIntervalInSeconds') ?? old.stalenessSeconds,
  };
}

function readThroughputLimit(properties: JsonObject): number | undefined {
  const limit = integer(object(properties, 'capacity'), 'totalThroughputLimit');
  if (limit === undefined || limit >= NO_THROUGHPUT_LIMIT) return limit;
  throw badRequest("'totalThroughputLimit' must be a number of RU/s, or -1 for no limit.");
}

function readSecurity(properties: JsonObject): Partial<Security> {
  const given =
    objects(properties, 'ipRules')?.map((rule) => required(text, rule, 'ipAddressOrRange')) ??
    text(properties, 'ipRangeFilter')?.split(',');
  const ipRules = given?.map((rule) => rule.trim()).filter((rule) => rule !== '');
  const invalid = ipRules?.find((rule) => !isAddressRange(rule));
  if (invalid !== undefined)
    throw badRequest(`The IP rule '${invalid}' is not an IPv4 address or CIDR range.`);
  if (ipRules && ipRules.length > IP_RULES_MAX)
    throw badRequest(`At most ${IP_RULES_MAX} IP rules are allowed.`);
  const network = text(properties, 'publicNetworkAccess')?.toLowerCase();
  // No caller is inside a network security perimeter here, so one admits as few as `Disabled`.
  if (network !== undefined && !['enabled', 'disabled', 'securedbyperimeter'].includes(network))
    throw badRequest("'publicNetworkAccess' must be Enabled, Disabled or SecuredByPerimeter.");
  const disableLocalAuth = flag(properties, 'disableLocalAuth');
  const disableKeyBasedMetadataWriteAccess = flag(properties, 'disableKeyBasedMetadataWriteAccess');
  return {
    ...(ipRules && { ipRules }),
    ...(network && { isPublic: network === 'enabled' }),
    ...(disableLocalAuth !== undefined && { disableLocalAuth }),
    ...(disableKeyBasedMetadataWriteAccess !== undefined && { disableKeyBasedMetadataWriteAccess }),
  };
}
