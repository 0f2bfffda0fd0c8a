/** `createMode: Restore` of an account: a new one gets the databases that another had at some moment. */
import type { JsonObject } from '../../../base/index.ts';
import { type RestoreOrder, TABLE_LAYOUT } from '../../protocol/index.ts';
import { awaitRestore, readRestoreTime } from '../databases/restore-request.ts';
import type { HostedAccount } from '../hosted-account.ts';
import { badRequest } from '../http/errors.ts';
import { flag, object, objects, required, text, texts } from '../http/fields.ts';
import { sameName } from '../http/paths.ts';
import type { Call } from '../http/route.ts';
import type { AccountRecord } from '../store.ts';
import { existingAt, instanceIdOf, type Restorable, restorables } from './restorable-routes.ts';

export interface AccountRestore {
  readonly source: Restorable;
  readonly orders: readonly RestoreOrder[];
}

export function isRestoreMode(properties: JsonObject | undefined): boolean {
  return sameName(text(properties, 'createMode') ?? '', 'Restore');
}

/** Undefined unless the request asks for a restore. */
export function readAccountRestore(call: Call): AccountRestore | undefined {
  const properties = object(call.body(), 'properties');
  if (!isRestoreMode(properties)) return undefined;
  const parameters = required(object, properties, 'restoreParameters');
  if (!sameName(text(parameters, 'restoreMode') ?? 'PointInTime', 'PointInTime'))
    throw badRequest("'restoreMode' must be PointInTime.");
  const name = required(text, parameters, 'restoreSource').split('/').at(-1) ?? '';
  const source = restorables(call).find(({ record }) => sameName(instanceIdOf(record), name));
  if (source === undefined)
    throw badRequest("'restoreSource' must be one of the restorableDatabaseAccounts.");
  const atMs = readRestoreTime(parameters);
  if (atMs === undefined) throw badRequest("'restoreTimestampInUtc' is required.");
  if (atMs < source.oldestMs) {
    const oldest = new Date(source.oldestMs).toISOString();
    throw badRequest(`'restoreTimestampInUtc' must not be before ${oldest}.`);
  }
  const existing = existingAt(source, atMs);
  const databases = existing.filter(({ databaseRid }) => databaseRid === undefined);
  const named = namesIn(parameters);
  for (const { database, container } of named) {
    const rid = databases.find(({ id }) => id === database)?.rid;
    const isFound =
      container === undefined || existing.some((one) => one.databaseRid === rid && one.id === container);
    if (rid === undefined || !isFound)
      throw badRequest(`'${[database, container ?? []].flat().join('/')}' did not exist at that time.`);
  }
  const names = named.length > 0 ? named : databases.map(({ id }) => ({ database: id }));
  const disableTtl = flag(parameters, 'restoreWithTtlDisabled');
  // All orders need the same moment, and a time in the future means the present.
  const momentMs = Math.min(atMs, Math.floor(call.provider.options.runtime.nowMs()));
  return { source, orders: names.map((one) => ({ ...one, atMs: momentMs, disableTtl })) };
}

/** A database without a list of containers stands for all of them. */
function namesIn(parameters: JsonObject): Pick<RestoreOrder, 'database' | 'container'>[] {
  const listed = (list: string, member: string) =>
    (objects(parameters, list) ?? []).flatMap((entry) => {
      const database = required(text, entry, 'databaseName');
      const containers = texts(entry, member) ?? [];
      return containers.length === 0
        ? { database }
        : containers.map((container) => ({ database, container }));
    });
  const tables = texts(parameters, 'tablesToRestore') ?? [];
  return [
    ...listed('databasesToRestore', 'collectionNames'),
    ...listed('gremlinDatabasesToRestore', 'graphNames'),
    ...tables.map((container) => ({ database: TABLE_LAYOUT.database, container })),
  ];
}

/** The labels that name the source's API, which a request for a restore need not repeat. */
export function apiLabelsOf({ source }: AccountRestore): Pick<AccountRecord, 'kind' | 'capabilities'> {
  const { kind, capabilities } = source.record;
  return {
    kind,
    capabilities: capabilities.filter((one) => /^Enable(Mongo|Cassandra|Gremlin|Table)$/.test(one)),
  };
}

export async function fillAccount(call: Call, target: HostedAccount, restore: AccountRestore): Promise<void> {
  const { restores } = target;
  for (const order of restore.orders)
    await awaitRestore(call, restores, restores.add(order, restore.source.hosted.restores).id);
}
