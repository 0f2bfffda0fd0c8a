/**
 * Finds the account's MongoDB collections by rid (the container's permanent id) and by name. The tables are
 * derived from the account's state, and are brought up to date at the first lookup after it has changed.
 *
 * Some containers are in a special state:
 * - *staged*: a restore is still filling it. It is in no table.
 * - *dropped*: it is kept only so that change streams can read it to its end.
 * - *provisional*: a transaction has created it, and is not yet recorded as committed. Other clients must not
 *   see it (session/provisionals.ts).
 * - *parked*: it has a temporary name while a copy takes its place (parking.ts).
 *
 * Provisional and parked collections are in the tables by rid and by name, and also in lists of their own.
 */
import {
  type AccountState,
  type ContainerRecord,
  editedRids,
  KEPT_DATABASE,
} from '../../../account/index.ts';
import type { Engine } from '../../../engine/index.ts';
import { Collection, nameOf } from './collection.ts';
import { asParked, type Parked } from './parking.ts';

interface Tables {
  readonly byRid: Map<string, Collection>;
  readonly byDatabase: Map<string, Map<string, Collection>>;
  /**
   * Dropped collections and views, by rid. They are in neither table above, and keep their last paths.
   */
  readonly dropped: Map<string, Collection>;
  /** Collections created by a transaction whose outcome is not yet recorded in the catalog. */
  provisional: readonly Collection[];
  parked: readonly Parked[];
}

export class CatalogIndex {
  /**
   * One callback for each open change stream. It tells whether the stream still has to read a dropped
   * collection.
   */
  readonly streams = new Set<(dropped: Collection) => boolean>();
  /**
   * The rids of provisional collections that were found to hold documents, which proves that they committed.
   */
  readonly committed = new Set<string>();
  readonly #engine: Engine;
  #account: AccountState | undefined;
  #tables = emptyTables();

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  get tables(): Tables {
    const { account } = this.#engine;
    if (account === this.#account) return this.#tables;
    const edited = this.#account && editedRids(this.#account.containers, account.containers);
    if (edited === undefined || !this.#update(account, edited)) this.#rebuild(account);
    for (const rid of this.committed) if (!this.#tables.byRid.get(rid)?.creation) this.committed.delete(rid);
    this.#account = account;
    return this.#tables;
  }

  #rebuild(account: AccountState): void {
    const tables = emptyTables();
    for (const record of Object.values(account.containers)) put(tables, this.#collectionOf(account, record));
    this.#tables = tables;
  }

  /**
   * Returns false for a rename, after which only a rebuild lists the collections in the order of creation.
   */
  #update(account: AccountState, rids: ReadonlySet<string>): boolean {
    const tables = this.#tables;
    const pairs = [...rids].map((rid) => ({
      rid,
      old: tables.byRid.get(rid),
      now: this.#collectionOf(account, account.containers[rid]),
    }));
    const isLive = (one: Collection | undefined): one is Collection =>
      one !== undefined && one.record.dropped === undefined;
    if (pairs.some(({ old, now }) => old && isLive(now) && nameOf(old.path) !== nameOf(now.path)))
      return false;
    tables.provisional = tables.provisional.filter(({ record }) => !rids.has(record.rid));
    tables.parked = tables.parked.filter(({ collection }) => !rids.has(collection.record.rid));
    for (const { rid, old, now } of pairs) {
      if (now === undefined) tables.dropped.delete(rid);
      if (old === undefined || isLive(now)) continue;
      tables.byRid.delete(rid);
      const siblings = tables.byDatabase.get(old.path.database);
      siblings?.delete(old.path.container);
      if (siblings?.size === 0) tables.byDatabase.delete(old.path.database);
    }
    for (const { now } of pairs) put(tables, now);
    return true;
  }

  /** Undefined unless the record is that of a MongoDB container. */
  #collectionOf(account: AccountState, record: ContainerRecord | undefined): Collection | undefined {
    if (record?.definition.model?.api !== 'mongo' || record.staged !== undefined) return undefined;
    if (record.databaseRid === KEPT_DATABASE.rid) return undefined;
    const known = this.#tables.byRid.get(record.rid) ?? this.#tables.dropped.get(record.rid);
    if (known?.record === record) return known;
    const database = record.dropped?.database ?? account.databases[record.databaseRid]?.id;
    const container = (record.dropped && record.formerNames?.at(-1)?.id) ?? record.definition.id;
    return database === undefined ? undefined : new Collection({ database, container }, record);
  }
}

function put(tables: Tables, collection: Collection | undefined): void {
  if (collection === undefined) return;
  const { record, path } = collection;
  if (record.dropped !== undefined) {
    tables.dropped.set(record.rid, collection);
    return;
  }
  tables.byRid.set(record.rid, collection);
  const siblings = tables.byDatabase.get(path.database) ?? new Map<string, Collection>();
  tables.byDatabase.set(path.database, siblings.set(path.container, collection));
  if (collection.creation !== undefined) tables.provisional = [...tables.provisional, collection];
  const parked = asParked(collection);
  if (parked !== undefined) tables.parked = [...tables.parked, parked];
}

function emptyTables(): Tables {
  return { byRid: new Map(), byDatabase: new Map(), dropped: new Map(), provisional: [], parked: [] };
}
