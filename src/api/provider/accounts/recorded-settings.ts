/** The settings of an account that the provider stores and shows. Few of them have an effect. */
import { isJsonObject, type Json, type JsonObject } from '../../../base/index.ts';
import { type BackupPolicy, DAY_MS, HOUR_MS, MINUTE_MS } from '../../../monitor/index.ts';
import { badRequest } from '../http/errors.ts';
import { integer, object, required, text } from '../http/fields.ts';
import type { AccountRecord } from '../store.ts';

const PERIODIC = {
  backupIntervalInMinutes: 240,
  backupRetentionIntervalInHours: 8,
  backupStorageRedundancy: 'Geo',
};
/** The policy of an account that has named none. Terraform and az need a periodic one, with both numbers. */
const NO_BACKUP = {
  type: 'Periodic',
  periodicModeProperties: { backupIntervalInMinutes: 0, backupRetentionIntervalInHours: 0 },
};
const DEFAULTS: JsonObject = {
  enableFreeTier: false,
  enableAnalyticalStorage: false,
  analyticalStorageConfiguration: { schemaType: 'WellDefined' },
  enablePartitionMerge: false,
  backupPolicy: NO_BACKUP,
  defaultIdentity: 'FirstPartyIdentity',
  minimalTlsVersion: 'Tls12',
  networkAclBypass: 'None',
  networkAclBypassResourceIds: [],
  virtualNetworkRules: [],
  isVirtualNetworkFilterEnabled: false,
  disableKeyBasedMetadataWriteAccess: false,
  cors: [],
};
const SERVER_VERSION = '7.0';
const MONGO_DEFAULTS: JsonObject = { apiProperties: {} };
/**
 * Properties not to record: they take effect elsewhere, or the provider computes them and clients send them
 * back.
 */
const UNRECORDED = new Set([
  ...['locations', 'readLocations', 'writeLocations', 'failoverPolicies', 'consistencyPolicy'],
  ...['enableMultipleWriteLocations', 'enableAutomaticFailover', 'enableBurstCapacity', 'capacity'],
  ...['ipRules', 'ipRangeFilter', 'disableLocalAuth', 'keysMetadata'],
  ...['disableKeyBasedMetadataWriteAccess', 'enablePerPartitionAutomaticFailover'],
  ...['capabilities', 'databaseAccountOfferType', 'provisioningState', 'instanceId', 'EnabledApiTypes'],
]);
const CHARACTERS_MAX = 16_384;

/**
 * The recorded properties after a request. A property that the request omits keeps its `old` value, which a
 * new account lacks.
 */
export function readSettings(properties: JsonObject, old: JsonObject | undefined): JsonObject {
  const given = Object.entries(properties).filter(
    ([name, value]) =>
      value !== null && !isEmptyObject(value) && !UNRECORDED.has(name) && !name.endsWith('Endpoint'),
  );
  for (const [name, value] of given) {
    const usual = [DEFAULTS, MONGO_DEFAULTS].find((defaults) => Object.hasOwn(defaults, name))?.[name];
    if (usual !== undefined && typeOf(usual) !== typeOf(value))
      throw badRequest(`'${name}' must be of type ${typeOf(usual)}.`);
  }
  const backup = object(properties, 'backupPolicy');
  return bounded({
    ...old,
    ...Object.fromEntries(given),
    ...(backup && { backupPolicy: readBackup(backup, old) }),
  });
}

/**
 * For how long the account keeps all versions of its items: as long as its continuous backup reaches back.
 * Undefined if the settings have never named the switch.
 */
export function historyMinutesOf(settings: JsonObject): number | undefined {
  const isOn = settings.enableAllVersionsAndDeletesChangeFeed;
  if (isOn === undefined) return undefined;
  return isOn === true ? continuousDays(settings) * 24 * 60 : 0;
}

/** What the settings ask of the account's backups; undefined if they have never named a policy. */
export function backupPolicyOf(settings: JsonObject): BackupPolicy | undefined {
  const policy = object(settings, 'backupPolicy');
  const periodic = object(policy, 'periodicModeProperties');
  if (policy === undefined) return undefined;
  if (periodic === undefined) return { intervalMs: 0, retentionMs: continuousDays(settings) * DAY_MS };
  const minutes = integer(periodic, 'backupIntervalInMinutes') || PERIODIC.backupIntervalInMinutes;
  const hours =
    integer(periodic, 'backupRetentionIntervalInHours') ?? PERIODIC.backupRetentionIntervalInHours;
  return { intervalMs: minutes * MINUTE_MS, retentionMs: hours * HOUR_MS };
}

function continuousDays(settings: JsonObject): number {
  const tier = text(object(object(settings, 'backupPolicy'), 'continuousModeProperties'), 'tier');
  return Number(/\d+/.exec(tier ?? '')?.[0] ?? 0);
}

export function readIdentity(body: JsonObject): JsonObject | undefined {
  const identity = object(body, 'identity');
  if (identity === undefined) return undefined;
  const userAssignedIdentities = object(identity, 'userAssignedIdentities');
  const type = text(identity, 'type') ?? 'None';
  return bounded({ type, ...(userAssignedIdentities && { userAssignedIdentities }) });
}

/** The one API that the account would have in Azure. */
export function apiOf({ kind, capabilities }: Pick<AccountRecord, 'kind' | 'capabilities'>): string {
  if (kind === 'MongoDB') return kind;
  return (
    capabilities.flatMap((name) => /^Enable(Cassandra|Gremlin|Table)$/.exec(name)?.[1] ?? [])[0] ?? 'Sql'
  );
}

export function showSettings(record: AccountRecord): JsonObject {
  const { settings } = record;
  const api = apiOf(record);
  const EnabledApiTypes = api === 'Gremlin' || api === 'Table' ? `${api}, Sql` : api;
  const schemaType =
    text(object(settings, 'analyticalStorageConfiguration'), 'schemaType') ??
    (api === 'MongoDB' ? 'FullFidelity' : 'WellDefined');
  const ofMongo = api === 'MongoDB' && {
    apiProperties: { serverVersion: SERVER_VERSION, ...object(settings, 'apiProperties') },
  };
  return {
    ...DEFAULTS,
    EnabledApiTypes,
    ...settings,
    analyticalStorageConfiguration: { schemaType },
    ...ofMongo,
  };
}

export function showIdentity({ identity = { type: 'None' }, plan, name }: AccountRecord): JsonObject {
  if (!/SystemAssigned/i.test(String(identity.type))) return identity;
  return { ...identity, principalId: plan?.instanceId ?? name, tenantId: 'adfs' };
}

function readBackup(policy: JsonObject, old: JsonObject | undefined): JsonObject {
  const type = required(text, policy, 'type');
  if (/^Periodic$/i.test(type)) return readPeriodic(object(policy, 'periodicModeProperties'), old);
  if (!/^Continuous$/i.test(type)) throw badRequest("A backup policy's type is Periodic or Continuous.");
  const tier = text(object(policy, 'continuousModeProperties'), 'tier') || 'Continuous30Days';
  if (!/^Continuous(7|30|35)Days$/i.test(tier))
    throw badRequest("A backup policy's tier is Continuous7Days, Continuous30Days or Continuous35Days.");
  return { type, continuousModeProperties: { tier } };
}

/**
 * Terraform sends 0 for a number that its user left out, so a new account gets the default for it. In an
 * update it sends back what it has read, and there a retention of 0 means that nothing is kept.
 */
function readPeriodic(given: JsonObject | undefined, old: JsonObject | undefined): JsonObject {
  if (old !== undefined && integer(given, 'backupRetentionIntervalInHours') === 0) return NO_BACKUP;
  const stored = object(object(old, 'backupPolicy'), 'periodicModeProperties');
  const positive = (name: keyof typeof PERIODIC) => {
    const value = integer(given, name) || integer(stored, name) || Number(PERIODIC[name]);
    if (value < 0) throw badRequest(`'${name}' must not be negative.`);
    return { [name]: value };
  };
  const numbers = { ...positive('backupIntervalInMinutes'), ...positive('backupRetentionIntervalInHours') };
  return { type: 'Periodic', periodicModeProperties: { ...PERIODIC, ...given, ...numbers } };
}

/** The Azure CLI sends one for a group of settings that its user has left out. */
function isEmptyObject(value: Json): boolean {
  return isJsonObject(value) && Object.keys(value).length === 0;
}

function bounded(settings: JsonObject): JsonObject {
  if (JSON.stringify(settings).length <= CHARACTERS_MAX) return settings;
  throw badRequest("The account's properties exceed 16 KiB.");
}

function typeOf(value: Json): string {
  return Array.isArray(value) ? 'array' : isJsonObject(value) ? 'object' : typeof value;
}
