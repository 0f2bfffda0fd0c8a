/**
 * Looks up the account's MongoDB containers by rid and by name. The tables are rebuilt when the account
 * changes.
 */
import type { AccountState } from '../../../account/index.ts';
import type { Engine } from '../../../engine/index.ts';
import { Collection } from './collection.ts';

interface Tables {
  readonly byRid: Map<string, Collection>;
  readonly byDatabase: Map<string, Map<string, Collection>>;
  /**
   * Dropped collections, by rid. They are in neither table above, and keep the paths from before their drop.
   */
  readonly dropped: Map<string, Collection>;
  /** Collections created by a transaction whose outcome is not yet recorded in the catalog. */
  readonly provisional: Collection[];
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
    const before = this.#tables;
    const tables = emptyTables();
    for (const record of Object.values(account.containers)) {
      const database = record.dropped?.database ?? account.databases[record.databaseRid]?.id;
      if (record.definition.model?.api !== 'mongo' || database === undefined) continue;
      const container = (record.dropped && record.formerNames?.at(-1)?.id) ?? record.definition.id;
      const known = before.byRid.get(record.rid) ?? before.dropped.get(record.rid);
      const collection = known?.record === record ? known : new Collection({ database, container }, record);
      if (record.dropped !== undefined) {
        if (collection.view === undefined) tables.dropped.set(record.rid, collection);
        continue;
      }
      tables.byRid.set(record.rid, collection);
      const siblings = tables.byDatabase.get(database) ?? new Map<string, Collection>();
      tables.byDatabase.set(database, siblings.set(container, collection));
      if (collection.creation !== undefined) tables.provisional.push(collection);
    }
    for (const rid of this.committed) if (!tables.byRid.get(rid)?.creation) this.committed.delete(rid);
    this.#account = account;
    this.#tables = tables;
    return tables;
  }
}

function emptyTables(): Tables {
  return { byRid: new Map(), byDatabase: new Map(), dropped: new Map(), provisional: [] };
}
