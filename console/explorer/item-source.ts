import { deleteItem, keyOf, readItem, type Scope, saveItem, segmentsOf, upsertItem } from '../api/items.ts';
import type { Item } from '../api/json.ts';
import { type Page, pathOf, readPage } from '../api/sql.ts';

/** Identifies an item in the page's address. `key` is a JSON array. */
export interface ItemAddress {
  id: string;
  key: string;
}

/** How the Items tab reads and writes a container. */
export interface ItemSource {
  scope: Scope;
  template: Item;
  exampleFilter: string;
  addressOf(item: Item): ItemAddress;
  list(filter: string, continuation?: string, size?: number): Promise<Page<Item>>;
  /** Null if the region does not have the item. */
  read(region: string, address: ItemAddress): Promise<Item | null>;
  /** Replaces `base` if it is still current; without a base, creates the item. */
  save(item: Item, base?: Item): Promise<Item>;
  upsert(item: Item): Promise<unknown>;
  /** Deletes the item if this version is still current. */
  remove(item: Item): Promise<unknown>;
}

/** A stronger read could be answered by another region. */
const LOCAL_READ = { 'x-ms-consistency-level': 'Eventual' };

/** The user may leave out the word WHERE. */
export function clausesOf(filter: string): string {
  return /^\s*(where\b|order\s+by\b|$)/i.test(filter) ? filter : `WHERE ${filter}`;
}

function templateOf({ api, partitionKey }: Scope): Item {
  if (api === 'table') return { id: 'row', $pk: 'partition', $id: 'row', name: { $t: 2, $v: 'text' } };
  const nest = (path: string) =>
    segmentsOf(path).reduceRight<unknown>((value, name) => ({ [name]: value }), '');
  return Object.assign({ id: '' }, ...partitionKey.filter((path) => path !== '/_partitionKey').map(nest));
}

/** Items as they are stored, through the SQL API. */
export function storedItems(scope: Scope): ItemSource {
  return {
    scope,
    template: templateOf(scope),
    exampleFilter: 'c.price > 10 ORDER BY c.price',
    addressOf: (item) => ({ id: String(item.id), key: keyOf(scope, item) }),
    list: (filter, continuation, size) =>
      readPage(scope.reader, pathOf(scope, 'docs'), {
        query: `SELECT * FROM c ${clausesOf(filter)}`,
        continuation,
        size,
      }),
    read: (region, { id, key }) => readItem(region, scope, id, key, LOCAL_READ),
    save: (item, base) => saveItem(scope.writer, scope, item, base),
    upsert: (item) => upsertItem(scope.writer, scope, item),
    remove: (item) => deleteItem(scope.writer, scope, item),
  };
}
