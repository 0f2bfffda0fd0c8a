import type { AccountState } from '../../../account/index.ts';
import type { Engine } from '../../../engine/index.ts';
import type { ErrorCode } from '../../../errors/index.ts';
import type { Throughput } from '../../../resource/index.ts';
import { MongoError } from '../bson/index.ts';
import { isEngineError } from '../error-reply.ts';
import { Collection, DEFAULT_SCHEMA, type Namespace, nameOf, type Schema } from './collection.ts';
import { containerBodyOf, containerModelOf } from './container-definition.ts';
import { checkNewName, containerIdOf } from './namespace.ts';

const ALTER_ATTEMPTS_MAX = 64;

/** The account's MongoDB collections. Containers of other APIs are invisible. */
export class Catalog {
  readonly #engine: Engine;
  #account: AccountState | undefined;
  #byRid = new Map<string, Collection>();
  #byDatabase = new Map<string, Map<string, Collection>>();

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  find({ database, container }: Namespace): Collection | undefined {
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
    const existing = this.find(namespace);
    if (existing !== undefined) return existing;
    const { database } = namespace;
    const body = containerBodyOf(checkNewName(namespace), schema);
    const model = containerModelOf(schema);
    await this.createDatabase(database);
    await succeeds(this.#engine.resources.createContainer(database, body, throughput, model), 'Conflict');
    const created = this.find(namespace);
    if (created !== undefined) return created;
    throw new MongoError('NamespaceExists', `${nameOf(namespace)} is a container of another API`);
  }

  /** Changes a schema by compare-and-swap, so `change` may run more than once. */
  async alter(namespace: Namespace, change: (current: Collection) => Partial<Schema>): Promise<void> {
    const { resources } = this.#engine;
    for (let attempt = 0; attempt < ALTER_ATTEMPTS_MAX; attempt++) {
      const current = this.require(namespace);
      const schema = { ...current, ...change(current) };
      if (schema.indexes === current.indexes && schema.options === current.options) return;
      const body = containerBodyOf(current.path.container, schema);
      const replacement = resources.replaceContainer(
        current.path,
        body,
        current.record.etag,
        containerModelOf(schema),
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
      const { account, resources } = this.#engine;
      if ([record, replaced?.record].some((one) => one && !Object.hasOwn(account.containers, one.rid)))
        throw new MongoError('NamespaceNotFound', 'The source collection was dropped');
      const target = this.find(to);
      // A concurrent rename has given it the name.
      if (target?.record.rid === record.rid) return;
      if (target !== undefined && !dropsTarget)
        throw new MongoError('NamespaceExists', 'target namespace exists');
      const deleted = [target, replaced].flatMap((one) => one?.record.rid ?? []);
      if (await succeeds(resources.renameContainer(record.rid, id, deleted), 'Conflict', 'NotFound')) return;
      if (this.find(to) === undefined && resources.listContainers(database).some((one) => one.id === id))
        throw new MongoError('NamespaceExists', `${nameOf(to)} is a container of another API`);
    }
    throw new MongoError('ConflictingOperationInProgress', `${nameOf(to)} is being changed concurrently`);
  }

  async drop({ path }: Collection): Promise<void> {
    await succeeds(this.#engine.resources.deleteContainer(path), 'NotFound', 'OwnerNotFound');
  }

  /** Keeps a database that has containers of another API. */
  async dropDatabase(id: string): Promise<void> {
    for (const collection of this.list(id)) await this.drop(collection);
    const { account, resources } = this.#engine;
    const database = Object.values(account.databases).find((one) => one.id === id);
    if (database?.model?.api === 'mongo' && resources.listContainers(id).length === 0)
      await succeeds(resources.deleteDatabase(id), 'NotFound');
  }

  #refresh(): void {
    const { account } = this.#engine;
    if (account === this.#account) return;
    const names = new Map(Object.values(account.databases).map(({ rid, id }) => [rid, id]));
    const before = this.#byRid;
    this.#byRid = new Map();
    this.#byDatabase = new Map();
    for (const record of Object.values(account.containers)) {
      const database = names.get(record.databaseRid);
      if (record.definition.model?.api !== 'mongo' || database === undefined) continue;
      const container = record.definition.id;
      const known = before.get(record.rid);
      const collection = known?.record === record ? known : new Collection({ database, container }, record);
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
