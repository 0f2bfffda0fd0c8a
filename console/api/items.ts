/** Point operations on items. */
import { type RowOutcome, writeInBulk } from './bulk.ts';
import { hasStatus, tolerate } from './http.ts';
import { type Item, isItem, parseItem, storedItem } from './json.ts';
import { compact } from './json-text.ts';
import { type HeaderMap, type Path, pathOf, readPage, sql } from './sql.ts';
import type { Container } from './types.ts';

type Keyed = Pick<Container, 'database' | 'container' | 'partitionKey'>;

/** A container, and the regions in which the console reads and writes it. */
export interface Scope extends Container {
  reader: string;
  writer: string;
}

export function segmentsOf(path: string): string[] {
  return [...path.matchAll(/\/(?:"([^"]*)"|'([^']*)'|([^/]+))/g)].map(
    ([, double, single, bare]) => double ?? single ?? bare ?? '',
  );
}

/** An item's partition key as a JSON array, in which `{}` is a missing value. */
export function keyOf({ partitionKey }: Keyed, item: Item): string {
  const child = (parent: unknown, name: string) => (isItem(parent) ? parent[name] : undefined);
  const values = partitionKey.map((path) => segmentsOf(path).reduce(child, item));
  return JSON.stringify(values.map((value) => (value === undefined || isItem(value) ? {} : value)));
}

export function keyHeader(key: string): HeaderMap {
  const ascii = key.replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
  return { 'x-ms-documentdb-partitionkey': ascii };
}

export function ifMatch(resource: Item): HeaderMap {
  return { 'if-match': String(resource._etag) };
}

export const STALE_MESSAGE =
  'Another client changed this after you opened it, so nothing was written. Reload it first.';

/** A rejection handler that explains a failed ETag check. */
export function explainStale(error: unknown): never {
  if (!hasStatus(error, 412)) throw error;
  throw new Error(STALE_MESSAGE);
}

/** Ids that the server or the browser would not take in a path. Their items are addressed by `_self`. */
const UNADDRESSABLE = /[/\\?#%]| $|^\.\.?$/;

function itemPath(container: Keyed, { id, _self }: Item): Path {
  const isBySelf = UNADDRESSABLE.test(String(id)) && typeof _self === 'string';
  return isBySelf ? _self.split('/').filter(Boolean) : pathOf(container, 'docs', String(id));
}

/** Null if the region does not have the item. */
export async function readItem(
  region: string,
  container: Keyed,
  id: string,
  key: string,
  headers?: HeaderMap,
): Promise<Item | null> {
  const options = {
    query: `SELECT c.id, c._self FROM c WHERE c.id = ${JSON.stringify(id)}`,
    headers: { ...keyHeader(key), ...headers },
  };
  const [item] = UNADDRESSABLE.test(id)
    ? (await readPage(region, pathOf(container, 'docs'), options)).rows
    : [{ id }];
  if (item === undefined) return null;
  return sql(region, 'GET', itemPath(container, item), undefined, options.headers).then(
    ({ text }) => storedItem(text),
    tolerate(404),
  );
}

/** Replaces `base` if it is still current. Without a base, creates the item. */
export async function saveItem(
  region: string,
  container: Keyed,
  text: string,
  base?: Item | null,
): Promise<Item> {
  const [item, body] = [parseItem(text), new Blob([compact(text)])];
  const headers = keyHeader(keyOf(container, base ?? item));
  const saving = base
    ? sql(region, 'PUT', itemPath(container, base), body, { ...headers, ...ifMatch(base) })
    : sql(region, 'POST', pathOf(container, 'docs'), body, headers);
  return storedItem((await saving.catch(explainStale)).text);
}

export async function upsertItem(region: string, container: Keyed, text: string): Promise<void> {
  const headers = { ...keyHeader(keyOf(container, parseItem(text))), 'x-ms-documentdb-is-upsert': 'true' };
  await sql(region, 'POST', pathOf(container, 'docs'), new Blob([compact(text)]), headers);
}

const BULK_HEADERS = {
  'x-ms-cosmos-is-batch-request': 'True',
  'x-ms-cosmos-batch-continue-on-error': 'True',
  prefer: 'return=minimal',
};

/** Upserts up to 100 items in one request. */
export function upsertItems(region: string, container: Keyed, items: Item[]): Promise<void> {
  const operations = items.map((item) => ({
    operationType: 'Upsert',
    partitionKey: keyOf(container, item),
    resourceBody: item,
  }));
  return writeInBulk(operations, async (left) => {
    const { body } = await sql<RowOutcome[]>(region, 'POST', pathOf(container, 'docs'), left, BULK_HEADERS);
    return body;
  });
}

/** Deletes the item if this version is still current. */
export async function deleteItem(region: string, container: Keyed, item: Item): Promise<void> {
  const headers = { ...keyHeader(keyOf(container, item)), ...ifMatch(item) };
  await sql(region, 'DELETE', itemPath(container, item), undefined, headers).catch(explainStale);
}
