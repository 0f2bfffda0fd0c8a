import { type DatabaseRecord, DROPPED_KEEP_MS } from '../../../account/index.ts';
import { unixMs } from '../../../causality/index.ts';
import type { Engine } from '../../../engine/index.ts';
import type { ErrorCode } from '../../../errors/index.ts';
import { type ContainerModel, historyMinutes, type Throughput } from '../../../resource/index.ts';
import type { Runtime } from '../../../runtime/index.ts';
import { MongoError } from '../bson/index.ts';
import { isEngineError } from '../error-reply.ts';
import type { ClusterClock } from '../session/cluster-time.ts';
import type { CatalogIndex } from './catalog-index.ts';
import {
  type Collection,
  type Creation,
  DEFAULT_SCHEMA,
  type Namespace,
  nameOf,
  type Schema,
} from './collection.ts';
import { containerBodyOf, containerModelOf, type ModelOptions } from './container-definition.ts';
import { changeOfRename, changesBetween, changesOfCreation, extended } from './definition-history.ts';
import { checkNewName, collectionNameOf, containerIdOf } from './namespace.ts';
import { completeSchema } from './option-indexes.ts';
import type { Parked } from './parking.ts';
import { withUniqueTables } from './unique-tables.ts';

const ALTER_ATTEMPTS_MAX = 64;

interface Renaming {
  readonly dropsTarget: boolean;
  readonly replaced?: Collection | undefined;
  /** For a temporary collection: the region that has filled it. */
  readonly filledBy?: string;
}

export interface CatalogParts {
  readonly engine: Engine;
  readonly runtime: Runtime;
  readonly clock: ClusterClock;
  readonly index: CatalogIndex;
  /**
   * Resolves a provisional collection that holds a wanted name: frees the name, or makes the collection
   * visible. See `Provisionals.vacate`.
   */
  readonly vacate: (holder: Collection, by: Creation | undefined) => Promise<void>;
}

/** The transaction that a catalog instance belongs to. */
export interface Creator {
  readonly creation: Creation;
  readonly onCreated: (collection: Collection) => void;
}

/**
 * Finds, creates, alters and drops the account's MongoDB collections and views. It hides containers of other
 * APIs, and the provisional collections of other transactions. A collection is provisional while the outcome
 * of the transaction that created it is not yet recorded.
 */
export class Catalog {
  readonly streams: CatalogIndex['streams'];
  readonly #parts: CatalogParts;
  readonly #engine: Engine;
  readonly #runtime: Runtime;
  readonly #creator: Creator | undefined;

  constructor(parts: CatalogParts, creator?: Creator) {
    this.streams = parts.index.streams;
    this.#parts = parts;
    this.#runtime = parts.runtime;
    this.#engine = parts.engine;
    this.#creator = creator;
  }

  /**
   * The catalog as a transaction sees it. The collections that it creates are provisional and visible only to
   * it.
   */
  seenBy(creator: Creator): Catalog {
    return new Catalog(this.#parts, creator);
  }

  readonly #isVisible = ({ creation, record }: Collection): boolean =>
    creation === undefined ||
    creation.owner === this.#creator?.creation.owner ||
    this.#parts.index.committed.has(record.rid);

  /** The time for a change of a definition, which must follow what this node has acknowledged. */
  get #nowMs(): number {
    return unixMs(this.#parts.clock.now + 1);
  }

  /** All provisional collections, visible or not. */
  get provisional(): readonly Collection[] {
    return this.#parts.index.tables.provisional;
  }

  get parked(): readonly Parked[] {
    return this.#parts.index.tables.parked;
  }

  /** Whether the name is free only because its collection is parked. */
  isParked(namespace: Namespace): boolean {
    const isHome = ({ home }: Parked) => nameOf(home) === nameOf(namespace);
    return this.parked.some(isHome) && this.#holder(namespace) === undefined;
  }

  /** Like `find`, for a command under way, which must not take a parked collection for an empty one. */
  findUnparked(namespace: Namespace): Collection | undefined {
    if (this.isParked(namespace)) throw changedConcurrently(namespace);
    return this.find(namespace);
  }

  /** The collection or view that has this name, visible or not. */
  #holder({ database, container }: Namespace): Collection | undefined {
    return this.#parts.index.tables.byDatabase.get(database)?.get(containerIdOf(container));
  }

  /** Finds a collection. Throws for a view, so that only the callers of `findAny` have to handle views. */
  find(namespace: Namespace): Collection | undefined {
    const found = this.findAny(namespace);
    if (found?.view === undefined) return found;
    throw new MongoError(
      'CommandNotSupportedOnView',
      `Namespace ${nameOf(namespace)} is a view, not a collection`,
    );
  }

  /** Also finds a provisional collection. */
  byRid(rid: string): Collection | undefined {
    return this.#parts.index.tables.byRid.get(rid);
  }

  /** Finds a collection or a view. */
  findAny(namespace: Namespace): Collection | undefined {
    const holder = this.#holder(namespace);
    return holder !== undefined && this.#isVisible(holder) ? holder : undefined;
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

  /** The collections and views of one database, or of all. */
  listAll(database?: string): Collection[] {
    const { byRid, byDatabase } = this.#parts.index.tables;
    return [...((database === undefined ? byRid : byDatabase.get(database))?.values() ?? [])].filter(
      this.#isVisible,
    );
  }

  /** Whether a transaction has created the database, and no collection in it is visible. */
  isHiddenDatabase(id: string): boolean {
    return databaseOf(this.#engine, id)?.model?.schema?.isImplicit === true && this.listAll(id).length === 0;
  }

  /** Returns false if the database exists. */
  async createDatabase(id: string, throughput?: Throughput): Promise<boolean> {
    if (this.isHiddenDatabase(id)) {
      await this.#vacateDatabase(id);
      await this.discardDatabase(id);
    }
    return this.#addDatabase(id, throughput);
  }

  async #addDatabase(id: string, throughput?: Throughput): Promise<boolean> {
    if (!/^[^/\\. "$*<>:|?#\0]{1,63}$/.test(id))
      throw new MongoError('InvalidNamespace', `Invalid database name: '${id}'`);
    if (databaseOf(this.#engine, id) !== undefined) return false;
    const model = { api: 'mongo', ...(this.#creator && { schema: { isImplicit: true } }) } as const;
    return succeeds(this.#engine.resources.createDatabase({ id }, throughput, model), 'Conflict');
  }

  /** Deletes a database that a transaction has created, unless it has a container. */
  async discardDatabase(id: string): Promise<void> {
    const { resources } = this.#engine;
    if (this.isHiddenDatabase(id) && resources.listContainers(id).length === 0)
      await succeeds(
        resources.deleteDatabase(id, databaseOf(this.#engine, id)?.etag, true),
        'NotFound',
        'PreconditionFailed',
      );
  }

  async #vacateDatabase(id: string): Promise<void> {
    for (const holder of this.provisional)
      if (holder.path.database === id && !this.#isVisible(holder))
        await this.#parts.vacate(holder, undefined);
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
    const createdMs = this.#nowMs;
    const history = extended([], changesOfCreation(given), createdMs);
    const creation = this.#creator?.creation;
    const schema = completeSchema({ ...given, createdMs, history, creation });
    const body = containerBodyOf(id, schema);
    const model = await this.#modelOf(schema);
    const { resources } = this.#engine;
    for (let attempt = 0; attempt < ALTER_ATTEMPTS_MAX; attempt++) {
      const holder = this.#holder(namespace);
      if (holder !== undefined && this.#isVisible(holder)) return holder;
      if (holder !== undefined) {
        await this.#parts.vacate(holder, creation);
        continue;
      }
      if (this.isParked(namespace)) throw changedConcurrently(namespace);
      await this.#addDatabase(database);
      // OwnerNotFound: the cleanup of an aborted transaction may delete the database concurrently.
      await succeeds(
        resources.createContainer(database, body, throughput, model),
        'Conflict',
        'OwnerNotFound',
      );
      const created = this.#holder(namespace);
      if (creation !== undefined && created?.creation?.owner === creation.owner)
        this.#creator?.onCreated(created);
      if (created === undefined) refuseOtherApi(this.#engine, database, id);
    }
    throw changedConcurrently(namespace);
  }

  #modelOf(schema: Schema, options: ModelOptions = {}): Promise<ContainerModel> {
    const model = containerModelOf(schema, options, this.#runtime.nowMs());
    const present = options.current?.record.definition.model?.uniqueKeys;
    return withUniqueTables(this.#runtime, model, schema, present);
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
      const isSame =
        indexes === current.indexes && options === current.options && history === current.history;
      if (isSame && changed.creation === current.creation) return;
      const changes = changesBetween(current, changed);
      const schema = { ...changed, history: extended(history, changes, this.#nowMs) };
      const body = containerBodyOf(current.path.container, schema, historyMinutes(current.record.definition));
      const model = await this.#modelOf(schema, { current, collatesIds });
      const replacement = resources.replaceContainer(current.path, body, current.record.etag, model);
      if (await succeeds(replacement, 'PreconditionFailed')) return;
    }
    throw changedConcurrently(namespace);
  }

  /**
   * Renames a collection within its database, without copying. The same atomic step drops the collection that
   * has the new name, if `dropsTarget` is set, and the collection `replaced`, if given.
   */
  async rename(
    { path: { database }, record }: Collection,
    name: string,
    { dropsTarget, replaced, filledBy }: Renaming,
  ): Promise<void> {
    const to = { database, container: name };
    const id = checkNewName(to);
    for (let attempt = 0; attempt < ALTER_ATTEMPTS_MAX; attempt++) {
      const { resources } = this.#engine;
      if ([record, replaced?.record].some((one) => one && this.byRid(one.rid) === undefined))
        throw new MongoError('NamespaceNotFound', 'The source collection was dropped');
      // A concurrent rename has given it the name.
      if (this.findAny(to)?.record.rid === record.rid) return;
      // Only a parked collection, or the copy that replaces it, may take its name.
      const isOwn = ({ collection, home }: Parked): boolean =>
        nameOf(home) === nameOf(to) && collection.record.rid === (replaced?.record ?? record).rid;
      if (this.isParked(to) && !this.parked.some(isOwn)) throw changedConcurrently(to);
      const holder = this.#holder(to);
      if (holder !== undefined && !this.#isVisible(holder)) await this.#parts.vacate(holder, undefined);
      const dropped = this.checkRenameTarget(to, dropsTarget);
      const deleted = [dropped, replaced].flatMap((one) => one?.record.rid ?? []);
      await this.alter((this.byRid(record.rid) as Collection).path, (current) => ({
        history: extended(
          current.history,
          [changeOfRename(current, collectionNameOf(id), dropped)],
          this.#nowMs,
        ),
      }));
      if (
        await succeeds(resources.renameContainer(record.rid, id, deleted, filledBy), 'Conflict', 'NotFound')
      )
        return;
      if (this.#holder(to) === undefined) refuseOtherApi(this.#engine, database, id);
    }
    throw changedConcurrently(to);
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
    const deletion = this.#engine.resources.deleteContainer(path, undefined, view && 'view');
    await succeeds(deletion, 'NotFound', 'OwnerNotFound');
  }

  /**
   * Dropped collections and views that are retained for change streams, by rid. They keep the paths from
   * before their drop.
   */
  get dropped(): ReadonlyMap<string, Collection> {
    return this.#parts.index.tables.dropped;
  }

  /**
   * Defers the deletion of the dropped collections that open change streams need. Call it every few seconds.
   */
  async keepDropped(): Promise<void> {
    for (const collection of this.dropped.values()) {
      const { rid, dropped } = collection.record;
      const leftMs = (dropped?.keptUntilMs ?? 0) - this.#runtime.nowMs();
      if (leftMs < DROPPED_KEEP_MS / 2 && [...this.streams].some((needs) => needs(collection)))
        await succeeds(this.#engine.resources.keepDropped(rid), 'NotFound');
    }
  }

  /**
   * Drops the database with its collections in one step. If another API has containers in it, only its
   * collections and views go, one by one.
   */
  async dropDatabase(id: string): Promise<void> {
    await this.#vacateDatabase(id);
    const { resources } = this.#engine;
    // Views go first, because the directory would take them for collections.
    for (const one of this.listAll(id)) if (one.view !== undefined) await this.drop(one);
    const isOneStep = databaseOf(this.#engine, id)?.model?.api === 'mongo';
    if (isOneStep && (await succeeds(resources.dropMongoDatabase(id), 'NotFound', 'PreconditionFailed')))
      return;
    for (const collection of this.listAll(id)) await this.drop(collection);
    if (databaseOf(this.#engine, id)?.model?.api === 'mongo' && resources.listContainers(id).length === 0)
      await succeeds(resources.deleteDatabase(id), 'NotFound');
  }
}

function databaseOf(engine: Engine, id: string): DatabaseRecord | undefined {
  return Object.values(engine.account.databases).find((database) => database.id === id);
}

function refuseOtherApi(engine: Engine, database: string, container: string): void {
  const isTaken = () => engine.resources.listContainers(database).some(({ id }) => id === container);
  if (databaseOf(engine, database) !== undefined && isTaken())
    throw new MongoError(
      'NamespaceExists',
      `${nameOf({ database, container })} is a container of another API`,
    );
}

function changedConcurrently(namespace: Namespace): MongoError {
  return new MongoError(
    'ConflictingOperationInProgress',
    `${nameOf(namespace)} is being changed concurrently`,
  );
}

/** Resolves to false if the change lost a race with one of the expected errors. */
export async function succeeds(change: Promise<unknown>, ...expected: ErrorCode[]): Promise<boolean> {
  try {
    await change;
    return true;
  } catch (error) {
    if (isEngineError(error, ...expected)) return false;
    throw error;
  }
}
