/**
 * What an account with a continuous backup policy offers to restore: its databases and containers, also
 * dropped ones.
 */
import { foldedRegionName, oldestRestorableMs } from '../../../account/index.ts';
import type { JsonObject } from '../../../base/index.ts';
import { containerBody, selfLink } from '../../../resource/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import { parseRestoreTime, SUBSCRIPTION_ID } from '../../protocol/index.ts';
import type { HostedAccount } from '../hosted-account.ts';
import { badRequest, found } from '../http/errors.ts';
import { list, ok } from '../http/exchange.ts';
import { NAMESPACE, SUBSCRIPTION, sameName, typeOfId } from '../http/paths.ts';
import type { Call, Route } from '../http/route.ts';
import type { AccountRecord } from '../store.ts';
import { type Lifetime, lifetimesOf } from './lifetimes.ts';
import { apiOf, backupPolicyOf } from './recorded-settings.ts';

const ACCOUNTS = `${SUBSCRIPTION}${NAMESPACE}/locations/{location}/restorableDatabaseAccounts`;
const INSTANCE = `${ACCOUNTS}/{instance}`;

/** An API, its name in the routes, that of its containers there, and the member that lists them. */
const FAMILIES = [
  [undefined, 'Sql', 'SqlContainers', 'collectionNames'],
  ['mongo', 'Mongodb', 'MongodbCollections', 'collectionNames'],
  ['gremlin', 'Gremlin', 'Graphs', 'graphNames'],
] as const;

const get = (path: string, run: Route['run']): Route => ({ method: 'GET', path, run });

export const RESTORABLE_ROUTES: readonly Route[] = [
  get(`${SUBSCRIPTION}${NAMESPACE}/restorableDatabaseAccounts`, (call) => list(restorables(call).map(show))),
  get(ACCOUNTS, (call) => list(restorables(call).map(show))),
  get(INSTANCE, (call) => ok(show(instanceOf(call)))),
  ...FAMILIES.flatMap(([api, name, containers, member]) => [
    get(`${INSTANCE}/restorable${name}Databases`, (call) =>
      events(call, api, ({ databaseRid }) => databaseRid === undefined),
    ),
    get(`${INSTANCE}/restorable${containers}`, (call) => {
      const rid = call.query.get(`restorable${name}DatabaseRid`);
      return events(
        call,
        api,
        ({ databaseRid }) => databaseRid !== undefined && databaseRid === (rid ?? databaseRid),
      );
    }),
    get(`${INSTANCE}/restorable${name}Resources`, (call) => {
      const all = existing(call, api);
      const namesIn = (rid: string) => all.filter((one) => one.databaseRid === rid).map(({ id }) => id);
      const databases = all.filter(({ databaseRid }) => databaseRid === undefined);
      return list(
        databases.map(({ id, rid }) => ({ ...named(call, id), databaseName: id, [member]: namesIn(rid) })),
      );
    }),
  ]),
  get(`${INSTANCE}/restorableTables`, (call) => events(call, 'table', isContainer)),
  get(`${INSTANCE}/restorableTableResources`, (call) =>
    list(
      existing(call, 'table')
        .filter(isContainer)
        .map(({ id }) => named(call, id)),
    ),
  ),
];

export interface Restorable {
  readonly record: AccountRecord;
  readonly hosted: HostedAccount;
  /** The start of its restore window, in Unix milliseconds. */
  readonly oldestMs: number;
}

/** The log is the backup, so it reaches to the present. */
export function latestRestorable(call: Call): HttpResponse {
  const nowMs = call.provider.options.runtime.nowMs();
  if (asRestorable(call.account(), nowMs) === undefined)
    throw badRequest('The account has no continuous backup policy.');
  const time = new Date(nowMs).toLocaleString('en-US', { timeZone: 'UTC' });
  return ok({ continuousBackupInformation: { latestRestorableTimestamp: time.replaceAll(/,?\s/g, ' ') } });
}

function asRestorable(
  { record, hosted }: Omit<Restorable, 'oldestMs'>,
  nowMs: number,
): Restorable | undefined {
  const oldestMs = oldestRestorableMs(hosted.directory.state, nowMs);
  if (oldestMs === undefined || backupPolicyOf(record.settings ?? {})?.intervalMs !== 0) return undefined;
  return { record, hosted, oldestMs };
}

/** The accounts with a continuous backup policy that the caller may see. */
export function restorables({ provider, caller, param }: Call): Restorable[] {
  const location = foldedRegionName(param('location'));
  return provider.accounts.running().flatMap((account) => {
    const { record, hosted } = account;
    const places = ['', record.location, ...hosted.directory.state.regions.map(({ name }) => name)];
    if ((record.plan && caller.isConfined) || !places.map(foldedRegionName).includes(location)) return [];
    return asRestorable(account, provider.options.runtime.nowMs()) ?? [];
  });
}

export const instanceIdOf = ({ plan, name }: AccountRecord): string => plan?.instanceId ?? name;
const timeText = (time: number | string): string => new Date(time).toISOString().replace(/\.\d+/, '');

function instanceOf(call: Call): Restorable {
  return found(
    restorables(call).find(({ record }) => sameName(instanceIdOf(record), call.param('instance'))),
    call.id,
  );
}

function show({ record, hosted, oldestMs }: Restorable): JsonObject {
  const [name, creationTime] = [instanceIdOf(record), timeText(record.createdAt ?? 0)];
  const place = `${NAMESPACE}/locations/${foldedRegionName(record.location)}`;
  const id = `/subscriptions/${SUBSCRIPTION_ID}${place}/restorableDatabaseAccounts/${name}`;
  const restorableLocations = hosted.directory.state.regions.map((region) => ({
    locationName: region.name,
    regionalDatabaseAccountInstanceId: name,
    creationTime,
  }));
  const oldestRestorableTime = timeText(1000 * Math.ceil(oldestMs / 1000));
  const properties = {
    accountName: record.name,
    apiType: apiOf(record),
    creationTime,
    oldestRestorableTime,
    restorableLocations,
  };
  return { id, name, type: typeOfId(id), location: record.location, properties };
}

function isContainer({ databaseRid }: Lifetime): boolean {
  return databaseRid !== undefined;
}

function named(call: Call, name: string): JsonObject {
  return { id: `${call.id}/${name}`, type: typeOfId(`${call.id}/-`), name };
}

function timeIn({ query }: Call, name: string): number | undefined {
  const text = query
    .get(name)
    ?.replace(' ', 'T')
    .replace(/T[\d:.]+$/, '$&Z')
    .replace(/([+-]\d\d)(\d\d)$/, '$1:$2');
  const ms = text === undefined ? undefined : parseRestoreTime(text);
  if (Number.isNaN(ms)) throw badRequest(`'${name}' must be a time like 2027-01-05T10:00:00Z.`);
  return ms;
}

function existing(call: Call, api: Lifetime['api']): Lifetime[] {
  const atMs = timeIn(call, 'restoreTimestampInUtc') ?? call.provider.options.runtime.nowMs();
  return existingAt(instanceOf(call), atMs).filter((one) => one.api === api);
}

/** The databases and containers that can be restored as of `atMs`. */
export function existingAt({ hosted, oldestMs }: Restorable, atMs: number): Lifetime[] {
  const all = atMs < oldestMs ? [] : lifetimesOf(hosted.directory.state, oldestMs);
  return all.filter(({ fromMs, toMs = Infinity }) => fromMs <= atMs && atMs < toMs);
}

function events(call: Call, api: Lifetime['api'], isWanted: (one: Lifetime) => boolean): HttpResponse {
  const { hosted, oldestMs } = instanceOf(call);
  const [startMs, endMs] = [timeIn(call, 'startTime') ?? 0, timeIn(call, 'endTime') ?? Infinity];
  const eventsOf = (one: Lifetime): JsonObject[] => {
    const { id, rid, definition, fromMs, toMs } = one;
    const body = { ...(definition && containerBody(definition)), id, _rid: rid, _self: selfLink(rid) };
    const shown = api === undefined && { [isContainer(one) ? 'container' : 'database']: body };
    return Object.entries({ Create: fromMs, Delete: toMs }).flatMap(([operationType, ms]) => {
      if (ms === undefined || ms < startMs || ms > endMs) return [];
      const resource = {
        _rid: rid,
        eventTimestamp: timeText(ms),
        ownerId: id,
        ownerResourceId: rid,
        operationType,
        ...shown,
      };
      return { ...named(call, `${operationType}-${rid}`), properties: { resource } };
    });
  };
  const ofApi = lifetimesOf(hosted.directory.state, oldestMs).filter((one) => one.api === api);
  return list(ofApi.filter(isWanted).flatMap(eventsOf));
}
