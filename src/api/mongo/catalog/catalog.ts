import { type AccountState, DROPPED_KEEP_MS, hasFeature } from '../../../account/index.ts';
import type { Engine } from '../../../engine/index.ts';
import type { ErrorCode } from '../../../errors/index.ts';
import type { Throughput } from '../../../resource/index.ts';
import type { Runtime } from '../../../runtime/index.ts';
import { MongoError, unsupported } from '../bson/index.ts';
import { isEngineError } from '../error-reply.ts';
import { Collection, DEFAULT_SCHEMA, type Namespace, nameOf, type Schema } from './collection.ts';
import { containerBodyOf, containerModelOf, type ModelOptions } from './container-definition.ts';
import { changeOfRename, changesBetween, changesOfCreation, extended } from './definition-history.ts';
import { checkNewName, collectionNameOf, containerIdOf } from './namespace.ts';
import { completeSchema } from './option-indexes.ts';
import { requireKnownLanguages } from './text-language-gate.ts';

const ALTER_ATTEMPTS_MAX = 64;
/** An older node would take a collection with one of these for an ordinary one. */
const GATED_OPTIONS = ['viewOn', 'capped', 'timeseries', 'clusteredIndex'];

/** The account's MongoDB collections and views. Containers of other APIs are invisible. */
export class Catalog {
  /** One for each open change stream: whether it has yet to read a dropped collection. */
  readonly streams = new Set<(dropped: Collection) => boolean>();
  readonly #engine: Engine;
  readonly #runtime: Runtime;
  #account: AccountState | undefined;
  #byRid = new Map<string, Collection>();
  #dropped = new Map<string, Collection>();
  #byDatabase = new Map<string, Map<string, Collection>>();

  constructor(engine: Engine, runtime: Runtime) {
    this.#runtime = runtime;
    this.#engine = engine;
  }

  /** Refuses a view, so that only the callers of `findAny` have to know of views. */
  find(namespace: Namespace): Collection | undefined {
    const found = this.findAny(namespace);
    if (found?.view === undefined) return found;
    throw new MongoError(
      'CommandNotSupportedOnView',
      `Namespace ${nameOf(namespace)} is a view, not a collection`,
    );
  }

  byRid(rid: string): Collection | undefined {
    this.#refresh();
    return this.#byRid.get(rid);
  }

  /** Finds a collection or a view. */
  findAny({ database, container }: Namespace): Collection | undefined {
    this.#refresh();
    return this.#byDatabase.get(database)?.get(containerIdOf(container));
  }

  require(namespace: Namespace): Collection {
    const collection = this.find(namespace);
    if (collection !== undefined) return collection;
    throw new MongoError('NamespaceNotFound', `ns does not exist: ${nameOf(namespace)}`);
  }

  /** The collections of one database, or of all. */
  list(database?: string): Collection[] {
    return this.listAll(database).filter(({ view }) => view === undefined);
  }

  /** The same with views. */
  listAll(database?: string): Collection[] {
    this.#refresh();
    return [...((database === undefined ? this.#byRid : this.#byDatabase.get(database))?.values() ?? [])];
  }

  /** Returns false if the database exists. */
  async createDatabase(id: string, throughput?: Throughput): Promise<boolean> {
    if (!/^[^/\\. "$*<>:|?#\0]{1,63}$/.test(id))
      throw new MongoError('InvalidNamespace', `Invalid database name: '${id}'`);
    if (Object.values(this.#engine.account.databases).some((database) => database.id === id)) return false;
    return succeeds(this.#engine.resources.createDatabase({ id }, throughput, { api: 'mongo' }), 'Conflict');
  }

  /** Returns the collection, creating it and its database if needed. An existing one keeps its schema. */
  async ensure(namespace: Namespace, schema = DEFAULT_SCHEMA, throughput?: Throughput): Promise<Collection> {
    if (this.findAny(namespace) === undefined) await this.create(namespace, schema, throughput);
    return this.require(namespace);
  }

  /** Returns the collection or view that has the name afterwards. A concurrent command may have made it. */
  async create(namespace: Namespace, given: Schema, throughput?: Throughput): Promise<Collection> {
    const { database } = namespace;
    const id = checkNewName(namespace);
    const gated = id.includes('$') ? 'This name' : GATED_OPTIONS.find((option) => given.options.has(option));
    if (gated !== undefined && !hasFeature(this.#engine.account, 'mongoCatalog'))
      throw unsupported(`${gated}, until every node of the cluster is upgraded,`);
    requireKnownLanguages(given, this.#engine.account);
    const createdMs = Math.floor(this.#runtime.nowMs());
    const history = extended([], changesOfCreation(given), createdMs);
    const schema = completeSchema({ ...given, createdMs, history });
    const sorts = hasFeature(this.#engine.account, 'sortedIndexes');
    const body = containerBodyOf(id, schema, sorts);
    const model = containerModelOf(schema, { sorts });
    await this.createDatabase(database);
    await succeeds(this.#engine.resources.createContainer(database, body, throughput, model), 'Conflict');
    const created = this.findAny(namespace);
    if (created !== undefined) return created;
    throw new MongoError('NamespaceExists', `${nameOf(namespace)} is a container of another API`);
  }

  /** Changes a schema by compare-and-swap, so `change` may run more than once. */
  async alter(
    namespace: Namespace,
    change: (current: Collection) => Partial<Schema>,
    { collatesIds }: Pick<ModelOptions, 'collatesIds'> = {},
  ): Promise<void> {
    const { resources } = this.#engine;
    for (let attempt = 0; attempt < ALTER_ATTEMPTS_MAX; attempt++) {
      const current = this.findAny(namespace) ?? this.require(namespace);
      const changed = completeSchema({ ...current, ...change(current) });
      const { indexes, options, history = [] } = changed;
      if (current.view !== undefined && indexes !== current.indexes) this.require(namespace);
      if (indexes === current.indexes && options === current.options && history === current.history) return;
      requireKnownLanguages(changed, this.#engine.account);
      const changes = changesBetween(current, changed);
      const schema = { ...changed, history: extended(history, changes, this.#runtime.nowMs()) };
      const sorts = hasFeature(this.#engine.account, 'sortedIndexes');
      const present = current.record.definition.model?.uniqueKeys ?? [];
      const body = containerBodyOf(current.path.container, schema, sorts);
      const replacement = resources.replaceContainer(
        current.path,
        body,
        current.record.etag,
        containerModelOf(schema, { sorts, present, collatesIds }),
      );
      if (await succeeds(replacement, 'PreconditionFailed')) return;
    }
    throw new MongoError(
      'ConflictingOperationInProgress',
      `${nameOf(namespace)} is being changed concurrently`,
    );
  }

  /**
   * Gives a collection another name in its database, without copying. One atomic step also drops the
   * collection that has the name, if `dropsTarget`, and the collection `replaced`.
   */
  async rename(
    { path: { database }, record }: Collection,
    name: string,
    { dropsTarget, replaced }: { readonly dropsTarget: boolean; readonly replaced?: Collection },
  ): Promise<void> {
    const to = { database, container: name };
    const id = checkNewName(to);
    for (let attempt = 0; attempt < ALTER_ATTEMPTS_MAX; attempt++) {
      const { resources } = this.#engine;
      if ([record, replaced?.record].some((one) => one && this.byRid(one.rid) === undefined))
        throw new MongoError('NamespaceNotFound', 'The source collection was dropped');
      // A concurrent rename has given it the name.
      if (this.findAny(to)?.record.rid === record.rid) return;
      const dropped = this.checkRenameTarget(to, dropsTarget);
      const deleted = [dropped, replaced].flatMap((one) => one?.record.rid ?? []);
      await this.alter((this.byRid(record.rid) as Collection).path, (current) => ({
        history: extended(
          current.history,
          [changeOfRename(current, collectionNameOf(id), dropped)],
          this.#runtime.nowMs(),
        ),
      }));
      if (await succeeds(resources.renameContainer(record.rid, id, deleted), 'Conflict', 'NotFound')) return;
      if (this.findAny(to) === undefined && resources.listContainers(database).some((one) => one.id === id))
        throw new MongoError('NamespaceExists', `${nameOf(to)} is a container of another API`);
    }
    throw new MongoError('ConflictingOperationInProgress', `${nameOf(to)} is being changed concurrently`);
  }

  /** Returns the collection that a rename to this name would drop. */
  checkRenameTarget(to: Namespace, dropsTarget: boolean): Collection | undefined {
    const target = this.findAny(to);
    if (target?.view !== undefined)
      throw new MongoError('NamespaceExists', `a view already exists with that name: ${nameOf(to)}`);
    if (target !== undefined && !dropsTarget)
      throw new MongoError('NamespaceExists', 'target namespace exists');
    return target;
  }

  async drop({ path, view }: Collection): Promise<void> {
    const deletion = this.#engine.resources.deleteContainer(path, undefined, view !== undefined);
    await succeeds(deletion, 'NotFound', 'OwnerNotFound');
  }

  /** The collections that are dropped, and kept for change streams. They have the paths that they had. */
  get dropped(): ReadonlyMap<string, Collection> {
    this.#refresh();
    return this.#dropped;
  }

  /** Puts off the deletion of the dropped collections that open streams need. Call it every few seconds. */
  async keepDropped(): Promise<void> {
    for (const collection of this.dropped.values()) {
      const { rid, dropped } = collection.record;
      const leftMs = (dropped?.keptUntilMs ?? 0) - this.#runtime.nowMs();
      if (leftMs < DROPPED_KEEP_MS / 2 && [...this.streams].some((needs) => needs(collection)))
        await succeeds(this.#engine.resources.keepDropped(rid), 'NotFound');
    }
  }

  /** Keeps a database that has containers of another API. */
  async dropDatabase(id: string): Promise<void> {
    for (const collection of this.listAll(id)) await this.drop(collection);
    const { account, resources } = this.#engine;
    const database = Object.values(account.databases).find((one) => one.id === id);
    if (database?.model?.api === 'mongo' && resources.listContainers(id).length === 0)
      await succeeds(resources.deleteDatabase(id), 'NotFound');
  }

  #refresh(): void {
    const { account } = this.#engine;
    if (account === this.#account) return;
    const names = new Map(Object.values(account.databases).map(({ rid, id }) => [rid, id]));
    const before = new Map([...this.#byRid, ...this.#dropped]);
    this.#dropped = new Map();
    this.#byRid = new Map();
    this.#byDatabase = new Map();
    for (const record of Object.values(account.containers)) {
      const database = record.dropped?.database ?? names.get(record.databaseRid);
      if (record.definition.model?.api !== 'mongo' || database === undefined) continue;
      const container = (record.dropped && record.formerNames?.at(-1)?.id) ?? record.definition.id;
      const known = before.get(record.rid);
      const collection = known?.record === record ? known : new Collection({ database, container }, record);
      if (record.dropped !== undefined) {
        if (collection.view === undefined) this.#dropped.set(record.rid, collection);
        continue;
      }
      this.#byRid.set(record.rid, collection);
      this.#byDatabase.set(
        database,
        (this.#byDatabase.get(database) ?? new Map()).set(container, collection),
      );
    }
    this.#account = account;
  }
}

/** Resolves to false if the change lost a race with one of the expected errors. */
async function succeeds(change: Promise<unknown>, ...expected: ErrorCode[]): Promise<boolean> {
  try {
    await change;
    return true;
  } catch (error) {
    if (isEngineError(error, ...expected)) return false;
    throw error;
  }
}
