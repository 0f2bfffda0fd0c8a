/** The databases and containers of all five APIs. All changes but a restore complete before the response. */

import { isDeepStrictEqual } from 'node:util';
import { type ContainerRecord, type DatabaseRecord, isHiddenDatabase } from '../../../account/index.ts';
import type { JsonObject } from '../../../base/index.ts';
import { refuseIgnoredSettings, selfLink } from '../../../resource/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import { apiOf } from '../accounts/recorded-settings.ts';
import { latestRestorable } from '../accounts/restorable-routes.ts';
import { badRequest, found, ProviderError } from '../http/errors.ts';
import { empty, list, ok } from '../http/exchange.ts';
import { integer, object } from '../http/fields.ts';
import { ACCOUNT } from '../http/paths.ts';
import type { Call, Route } from '../http/route.ts';
import { CASSANDRA } from './cassandra-family.ts';
import { childResource, resourceOf, systemProperties } from './child-resource.ts';
import { GREMLIN, SQL, TABLE } from './document-families.ts';
import type { Definition, Family, Target } from './family.ts';
import { MONGO } from './mongo-family.ts';
import { isRestored, readRestore, startRestore } from './restore-request.ts';
import {
  findOffer,
  readThroughput,
  setThroughput,
  showThroughput,
  throughputRoutes,
} from './throughput-routes.ts';

const OTHER_NAME = "Delete it first, or give POST /restores another name in 'as'.";

export const DATABASE_ROUTES: readonly Route[] = [SQL, MONGO, CASSANDRA, GREMLIN, TABLE].flatMap((family) => {
  const route = (
    method: string,
    path: string,
    run: (catalog: Catalog) => ReturnType<Route['run']>,
  ): Route => ({
    method,
    path,
    run: (call) => run(new Catalog(family, call)),
  });
  const databases = `${ACCOUNT}/${family.databases}`;
  const database = family.databases === undefined ? ACCOUNT : `${databases}/{database}`;
  const container = `${database}/${family.containers}/{container}`;
  const ofContainers = [
    route('GET', `${database}/${family.containers}`, (catalog) => catalog.listContainers()),
    route('GET', container, (catalog) => catalog.readContainer()),
    route('PUT', container, (catalog) => catalog.putContainer()),
    route('DELETE', container, (catalog) => catalog.delete('deleteContainer', catalog.container)),
    {
      ...route('POST', `${container}/retrieveContinuousBackupInformation`, (catalog) =>
        catalog.backupInformation(),
      ),
      right: 'read' as const,
    },
    ...throughputRoutes(container, (call) => found(new Catalog(family, call).container, call.id).rid),
  ];
  if (family.databases === undefined) return ofContainers;
  return [
    route('GET', databases, (catalog) => catalog.listDatabases()),
    route('GET', database, (catalog) => catalog.readDatabase()),
    route('PUT', database, (catalog) => catalog.putDatabase()),
    route('DELETE', database, (catalog) => catalog.delete('deleteDatabase', catalog.database)),
    ...throughputRoutes(database, (call) => found(new Catalog(family, call).database, call.id).rid),
    ...ofContainers,
  ];
});

/**
 * Under `--strict`, an account that was created with one API manages only that one, and NoSQL where Azure
 * does.
 */
function demandApi(call: Call, { api }: Family): void {
  const { record } = call.account();
  if (!call.provider.options.settings?.strict || record.plan === undefined) return;
  const [own, asked] = [apiOf(record).toLowerCase(), api === 'mongo' ? 'mongodb' : (api ?? 'sql')];
  if (own === asked || (asked === 'sql' && (own === 'gremlin' || own === 'table'))) return;
  throw new ProviderError(
    405,
    'MethodNotAllowed',
    `Requests for API ${asked} are not supported for this account.`,
  );
}

/** One API's part of an account's catalog, as one request addresses it. */
class Catalog {
  readonly #family: Family;
  readonly #call: Call;
  readonly #target: Target;

  constructor(family: Family, call: Call) {
    demandApi(call, family);
    this.#family = family;
    this.#call = call;
    const database = family.fixedDatabase ?? call.param('database');
    this.#target = { hosted: call.account().hosted, database, container: call.param('container') };
  }

  get database(): DatabaseRecord | undefined {
    return this.#databases().find(({ id }) => id === this.#target.database);
  }

  get container(): ContainerRecord | undefined {
    return this.#containers().find(({ definition }) => definition.id === this.#target.container);
  }

  listDatabases(): HttpResponse {
    return list(
      this.#databases().map((one) => this.#show(`${this.#call.id}/${one.id}`, one, { id: one.id })),
    );
  }

  readDatabase(): HttpResponse {
    const record = this.#existingDatabase();
    return ok(this.#show(this.#call.id, record, { id: record.id }));
  }

  async putDatabase(): Promise<HttpResponse> {
    const definition = this.#definition(this.#target.database);
    const existing = this.database;
    const restore = readRestore(this.#call, definition.resource, { database: definition.database });
    if (restore !== undefined)
      return isRestored(this.#containers(), restore)
        ? this.readDatabase()
        : startRestore(this.#call, restore);
    if (existing === undefined) await this.#family.createDatabase(definition);
    else if (definition.throughput) await setThroughput(this.#call, existing.rid, definition.throughput);
    return this.readDatabase();
  }

  async listContainers(): Promise<HttpResponse> {
    if (this.#family.fixedDatabase === undefined) this.#existingDatabase();
    const shown = this.#containers().map((one) =>
      this.#showContainer(`${this.#call.id}/${one.definition.id}`, one),
    );
    return list(await Promise.all(shown));
  }

  async readContainer(): Promise<HttpResponse> {
    return ok(await this.#showContainer(this.#call.id, found(this.container, this.#call.id)));
  }

  backupInformation(): HttpResponse {
    found(this.container, this.#call.id);
    return latestRestorable(this.#call);
  }

  async putContainer(): Promise<HttpResponse> {
    const family = this.#family;
    const definition = this.#definition(this.#target.container);
    const { database, container, resource } = definition;
    const restore = readRestore(this.#call, resource, { database, container });
    if (restore !== undefined) {
      const present = this.container;
      if (present === undefined) return startRestore(this.#call, restore);
      if (isRestored([present], restore)) return this.readContainer();
      throw new ProviderError(
        409,
        'Conflict',
        `'${container}' exists, and a restore overwrites nothing. ${OTHER_NAME}`,
      );
    }
    if (family.fixedDatabase !== undefined && this.database === undefined) {
      await family.createDatabase({ ...definition, throughput: undefined }).catch((error: unknown) => {
        // A concurrent request may have created it.
        if (this.database === undefined) throw error;
      });
    }
    const analyticalStorageTtl =
      family.api === 'mongo' || family.api === 'cassandra'
        ? integer(resource, 'analyticalStorageTtl')
        : undefined;
    const existing = this.container;
    const stored = existing && this.#call.account().record.spellings?.[existing.rid];
    if (analyticalStorageTtl !== undefined && analyticalStorageTtl !== stored?.analyticalStorageTtl)
      refuseIgnoredSettings({ analyticalStorageTtl, defaultTtl: shortestTtlOf(resource) });
    if (existing === undefined) await family.createContainer(definition, this.#existingDatabase().rid);
    else {
      await family.updateContainer?.(definition, existing);
      if (definition.throughput) await setThroughput(this.#call, existing.rid, definition.throughput);
    }
    await this.#keepSpelling({
      ...family.spellingOf?.(definition),
      ...(analyticalStorageTtl !== undefined && { analyticalStorageTtl }),
    });
    return this.readContainer();
  }

  async #keepSpelling(spelling: JsonObject): Promise<void> {
    const { record, hosted } = this.#call.account();
    const { rid } = found(this.container, this.#call.id);
    if (isDeepStrictEqual(spelling, record.spellings?.[rid] ?? {})) return;
    await this.#call.provider.store.update(({ accounts }) => {
      const draft = accounts.find(({ name }) => name === record.name);
      if (draft === undefined) return;
      const rids = new Set(Object.values(hosted.directory.state.containers).map((one) => one.rid));
      const kept = Object.entries(draft.spellings ?? {}).filter(([other]) => rids.has(other));
      draft.spellings = { ...Object.fromEntries(kept), [rid]: spelling };
    });
  }

  async delete(
    kind: 'deleteDatabase' | 'deleteContainer',
    record: { readonly rid: string } | undefined,
  ): Promise<HttpResponse> {
    const timeMs = this.#call.provider.options.runtime.nowMs();
    if (record !== undefined) await this.#target.hosted.directory.execute({ kind, rid: record.rid, timeMs });
    return empty();
  }

  #databases(): DatabaseRecord[] {
    const { api, fixedDatabase } = this.#family;
    const all = Object.values(this.#target.hosted.directory.state.databases).filter(
      ({ rid }) => !isHiddenDatabase(rid),
    );
    return all.filter(({ id, model }) => model?.api === api || id === fixedDatabase);
  }

  #existingDatabase(): DatabaseRecord {
    return found(this.database, `The database '${this.#target.database}'`);
  }

  #containers(): ContainerRecord[] {
    const rid = this.database?.rid;
    return Object.values(this.#target.hosted.directory.state.containers).filter(
      (one) => one.databaseRid === rid,
    );
  }

  #definition(name: string): Definition {
    const options = object(object(this.#call.body(), 'properties'), 'options');
    const throughput = readThroughput(options);
    if (throughput?.kind === 'autoscale' && options?.throughput)
      throw badRequest("'throughput' and 'autoscaleSettings' exclude each other.");
    const timeMs = this.#call.provider.options.runtime.nowMs();
    return { ...this.#target, resource: resourceOf(this.#call, name), throughput, timeMs };
  }

  async #showContainer(id: string, record: ContainerRecord): Promise<JsonObject> {
    const container = record.definition.id;
    const spelling = this.#call.account().record.spellings?.[record.rid];
    const timeMs = this.#call.provider.options.runtime.nowMs();
    const members = await this.#family.describe?.({ ...this.#target, container, timeMs }, record, spelling);
    const { analyticalStorageTtl } = spelling ?? {};
    return this.#show(id, record, {
      id: container,
      ...members,
      ...(analyticalStorageTtl !== undefined && { analyticalStorageTtl }),
    });
  }

  #show(id: string, record: DatabaseRecord | ContainerRecord, members: JsonObject): JsonObject {
    const offer = findOffer(this.#call, record.rid);
    const options = offer === undefined ? {} : showThroughput(offer.throughput);
    return childResource(id, {
      resource: { ...members, ...systemProperties(record), _self: selfLink(record.rid) },
      options,
    });
  }
}

/** Of a Cassandra table, or of a MongoDB collection's indexes; 0 if nothing expires. */
function shortestTtlOf({ defaultTtl, indexes }: JsonObject): number {
  const ofIndexes = Array.isArray(indexes)
    ? indexes.map((one) => Object(one).options?.expireAfterSeconds)
    : [];
  const times = [defaultTtl, ...ofIndexes].map(Number).filter((seconds) => seconds > 0);
  return times.length === 0 ? 0 : Math.min(...times);
}
