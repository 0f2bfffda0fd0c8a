import { deleteItem, keyOf, readItem, type Scope, saveItem, segmentsOf, upsertItem } from '../api/items.ts';
import { type Item, jsonOf, parseItem, pretty, storedItem } from '../api/json.ts';
import { membersOf, partsOf } from '../api/json-text.ts';
import { type Page, pathOf, readPage } from '../api/sql.ts';

/** Identifies an item in the page's address. `key` is a JSON array. */
export type ItemAddress = { id: string; key: string };

export type Sort = { column: string; isDescending: boolean };

/** How the explorer reads and writes a container, through the container's own API. */
export interface ItemSource {
  scope: Scope;
  /** The text of a new item. */
  template: string;
  exampleFilter: string;
  /** The fields that identify an item, which the grid shows first. */
  keyFields: string[];
  /** The container's key in the words of its API. */
  keyText: string;
  addressOf(item: Item): ItemAddress;
  /** The filter that finds the items with this id. */
  idFilter(id: string): string;
  /** Whether `list` takes a `sort`. */
  canSort?: boolean;
  list(filter: string, continuation?: string, size?: number, sort?: Sort): Promise<Page<Item>>;
  /** Frees what the server holds for a list that the console stops reading. */
  release?(continuation: string): void;
  /** Undefined if only reading all pages gives the count. */
  count?(filter: string): Promise<number | undefined>;
  /** Null if the region does not have the item. */
  read(region: string, address: ItemAddress): Promise<Item | null>;
  /** What the editor says of an item besides its text. */
  remark?(item: Item): Promise<string | undefined>;
  /** A new item's text with all that a save would choose, so that saving it twice cannot make two items. */
  settle?(text: string): string;
  /** Replaces `base` if it is still current; without a base, creates the item. */
  save(text: string, base?: Item): Promise<Item>;
  /** A version from the conflicts feed, which has the stored form. Null if the API shows no item for it. */
  decode(stored: string): Promise<Item | null>;
  /** Like `save`, for a decoded version that has more than its text shows. */
  restore?(version: Item, base?: Item): Promise<unknown>;
  /** Like `save`, in place of an item that a unique key hides. */
  replaceHidden?(text: string, hidden: Item): Promise<unknown>;
  /** Deletes the item if this version is still current. */
  remove(item: Item): Promise<unknown>;
}

export const PAGE_SIZE = 100;

/** A stronger read could be answered by another region. */
const LOCAL_READ = { 'x-ms-consistency-level': 'Eventual' };

/** Whether a text has no operator, bracket or quote of any API's filter, so that it can only be an id. */
export function isId(text: string): boolean {
  return !/^\s*$|[=<>(){}[\]'"]|\bc\.|^(where|order\s+by|limit|not)\s|\s(eq|ne|[gl][te]|contains)\s/i.test(
    text,
  );
}

/** The user may leave out the word WHERE. */
export function clausesOf(filter: string): string {
  return /^\s*(where\b|order\s+by\b|$)/i.test(filter) ? filter : `WHERE ${filter}`;
}

/** The WHERE clause alone, for a count. Undefined if the filter also limits the number of items. */
export function conditionOf(filter: string): string | undefined {
  const code = filter.replace(/'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"/g, (text) => ' '.repeat(text.length));
  if (/\blimit\s+\d/i.test(code)) return undefined;
  return clausesOf(filter.slice(0, /\border\s+by\b/i.exec(code)?.index));
}

/** The first texts whose weights add up to `weightMax` or less; always at least one. */
export function firstFitting(texts: string[], weightMax: number, weigh: (text: string) => number): string[] {
  let weight = 0;
  const end = texts.findIndex((text, at) => {
    weight += weigh(text);
    return at > 0 && weight > weightMax;
  });
  return texts.slice(0, end < 0 ? undefined : end);
}

/** The paths of the partition key; none for a container that was created without one. */
export function keyPathsOf({ partitionKey }: Scope): string[] {
  return partitionKey.filter((path) => path !== '/_partitionKey');
}

export function sqlItems(scope: Scope): ItemSource {
  const paths = keyPathsOf(scope);
  const template: Item = { id: '' };
  for (const segments of paths.map(segmentsOf)) {
    let parent = template;
    for (const name of segments.slice(0, -1)) {
      parent[name] ??= {};
      parent = parent[name] as Item;
    }
    parent[segments.at(-1) ?? ''] = '';
  }
  const query = <Row>(text: string, continuation?: string, size = PAGE_SIZE) =>
    readPage<Row>(scope.reader, pathOf(scope, 'docs'), { query: text, continuation, size });
  return {
    scope,
    template: pretty(template),
    exampleFilter: 'c.price > 10 ORDER BY c.price',
    keyFields: Object.keys(template),
    keyText: `partition key ${paths.join(', ') || 'none'}`,
    addressOf: (item) => ({ id: String(item.id), key: keyOf(scope, item) }),
    idFilter: (id) => `c.id = ${JSON.stringify(id)}`,
    canSort: true,
    async list(filter, continuation, size, sort) {
      const order = sort && `ORDER BY c[${JSON.stringify(sort.column)}]${sort.isDescending ? ' DESC' : ''}`;
      const condition = order && conditionOf(filter);
      const { text = '{}', ...page } = await query(
        `SELECT * FROM c ${condition === undefined ? clausesOf(filter) : `${condition} ${order}`}`,
        continuation,
        size,
      );
      return { ...page, rows: partsOf(new Map(membersOf(text)).get('Documents') ?? '[]').map(storedItem) };
    },
    async count(filter) {
      const condition = conditionOf(filter);
      return condition === undefined
        ? undefined
        : (await query<number>(`SELECT VALUE COUNT(1) FROM c ${condition}`)).rows[0];
    },
    read: (region, { id, key }) => readItem(region, scope, id, key, LOCAL_READ),
    async save(text, base) {
      const { id } = parseItem(text);
      // The server stores such an id, as Azure does. The JavaScript client refuses it too.
      if (typeof id === 'string' && id !== base?.id && /[/\\#]/.test(id))
        throw new Error('Clients cannot read an item by an id with /, \\ or #. Choose another id.');
      return saveItem(scope.writer, scope, text, base);
    },
    restore: (version, base) => saveItem(scope.writer, scope, jsonOf(version), base),
    async replaceHidden(text, hidden) {
      const item = parseItem(text);
      const [given, own] = [item, hidden].map((one) => JSON.stringify([one.id, keyOf(scope, one)]));
      await (given === own ? upsertItem : saveItem)(scope.writer, scope, text);
    },
    decode: async (stored) => storedItem(stored),
    remove: (item) => deleteItem(scope.writer, scope, item),
  };
}
