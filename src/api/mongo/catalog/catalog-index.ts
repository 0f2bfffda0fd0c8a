/** The account's MongoDB containers by rid and by name, kept up with the account. */
import type { AccountState } from '../../../account/index.ts';
import type { Engine } from '../../../engine/index.ts';
import { Collection } from './collection.ts';

interface Tables {
  readonly byRid: Map<string, Collection>;
  readonly byDatabase: Map<string, Map<string, Collection>>;
  /** These are in neither table above. They have the paths that they had before their drop. */
  readonly dropped: Map<string, Collection>;
  /** Those whose creating transaction is not settled. */
  readonly provisional: Collection[];
}

export class CatalogIndex {
  /** One for each open change stream: whether it has yet to read a dropped collection. */
  readonly streams = new Set<(dropped: Collection) => boolean>();
  /** The rids of the provisional collections that were found to have documents, and so are committed. */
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
