/** MongoDB documents, as Extended JSON. Commands are built as text, which keeps types and field order. */
import { type Scope, STALE_MESSAGE } from '../api/items.ts';
import { exactNumber, type Item, isItem, jsonOf, parseItem, parseJson, standFor } from '../api/json.ts';
import { indent } from '../api/json-text.ts';
import { newObjectId, toExtendedJson } from '../api/mongo-syntax.ts';
import { type Page, runStatement, type StatementOptions } from '../api/sql.ts';
import type { ContainerName } from '../api/types.ts';
import { type ItemSource, PAGE_SIZE } from './item-source.ts';

/** Replaces the wrappers of numbers, dates, ids and UUIDs with their values. */
function plainValue(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(plainValue);
  if (!isItem(value)) return value;
  const entries = Object.entries(value);
  const [name = '', inner] = entries[0] ?? [];
  if (entries.length === 1 && typeof inner === 'string') {
    if (/^\$number(Long|Double|Decimal)$/.test(name)) return exactNumber(inner);
    if (name === '$oid' || name === '$date') return inner;
  }
  if (name === '$binary' && isItem(inner) && inner.subType === '04') {
    const hex = Array.from(atob(String(inner.base64)), (byte) =>
      byte.charCodeAt(0).toString(16).padStart(2, '0'),
    );
    if (hex.length === 16) return hex.join('').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
  }
  return Object.fromEntries(entries.map(([field, member]) => [field, plainValue(member)]));
}

function itemOf(row: unknown): Item {
  const json = String(row);
  return standFor(plainValue(JSON.parse(json)) as Item, { json });
}

/** Without a container, the server takes every document as a command and guesses nothing. */
export async function runCommand(
  region: string,
  { database }: ContainerName,
  command: string | object,
  options?: StatementOptions,
): Promise<Page<Item>> {
  const text = typeof command === 'string' ? command : JSON.stringify(command);
  const page = await runStatement(region, 'mongo', { database, container: '' }, text, {
    ...options,
    typed: true,
  });
  return { ...page, rows: page.rows.map(itemOf) };
}

export async function listIndexes(scope: Scope): Promise<Item[]> {
  return (await runCommand(scope.reader, scope, { listIndexes: scope.container })).rows;
}

/** A filter as Extended JSON. */
export function filterOf(text: string): string {
  const json = toExtendedJson(text.trim() === '' ? '{}' : text);
  if (!json.startsWith('{')) throw new Error('A filter is a document, such as {name: "Ada"}.');
  return json;
}

/** A document as Extended JSON. If it has no `_id`, it gets `id`. */
function documentOf(text: string, id: unknown = { $oid: newObjectId() }): string {
  const json = toExtendedJson(text);
  const document = parseItem(json);
  // As a replacement, such a document would run as an update.
  const operator = Object.keys(document).find((name) => name.startsWith('$'));
  if (operator !== undefined) throw new Error(`A document cannot have the field ${operator}.`);
  if ('_id' in document) return json;
  return `{"_id":${JSON.stringify(id)}${json === '{}' ? '' : ','}${json.slice(1)}`;
}

/** An id may be the text of an ObjectId, a UUID or a number. */
function idFilter(id: string): string {
  const ids = [JSON.stringify(id)];
  if (/^[\da-f]{24}$/i.test(id)) ids.push(`ObjectId("${id}")`);
  if (/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(id)) ids.push(`UUID("${id}")`);
  if (/^-?(0|[1-9]\d*)$/.test(id)) ids.push(id);
  return `{_id: {$in: [${ids.join(', ')}]}}`;
}

function killCursor(scope: Scope, continuation: string): void {
  const command = {
    killCursors: scope.container,
    cursors: [{ $numberLong: continuation.split(':')[0] }],
  };
  // If this fails, the cursor ends at its idle timeout.
  runCommand(scope.reader, scope, command).catch(() => undefined);
}

async function shardKeyOf(scope: Scope): Promise<string | undefined> {
  const described = await runCommand(scope.reader, scope, {
    customAction: 'GetCollection',
    collection: scope.container,
  });
  return Object.keys(described.rows[0]?.shardKeyDefinition ?? {})[0];
}

const idTextOf = ({ _id }: Item) => (typeof _id === 'string' && _id) || JSON.stringify(_id);

function valuesAt(paths: readonly string[], document: Item): unknown[] {
  const child = (parent: unknown, field: string) => (isItem(parent) ? parent[field] : undefined);
  return paths.map((path) => path.split('.').reduce(child, document) ?? null);
}

function equalitiesOf(fields: readonly string[], key: unknown[]): string {
  return fields
    .map((field, at) => `${JSON.stringify(field)}:{"$eq":${JSON.stringify(key[at] ?? null)}}`)
    .join();
}

async function decodeStored(scope: Scope, stored: string): Promise<Item> {
  return itemOf(
    (await runStatement(scope.reader, 'mongo', scope, stored, { stored: true, typed: true })).rows[0],
  );
}

export async function mongoDocuments(scope: Scope): Promise<ItemSource> {
  const name = JSON.stringify(scope.container);
  const write = async (command: string) => (await runCommand(scope.writer, scope, command)).rows[0]?.n;
  const shardKey = await shardKeyOf(scope);
  const keyFields = [...new Set(['_id', shardKey ?? '_id'])];
  const keyIn = (json: string) => valuesAt(keyFields, parseItem(json));
  const match = (key: unknown[]) => equalitiesOf(keyFields, key);
  const find = (region: string, filter: string, continuation?: string, size = PAGE_SIZE, sort = {}) =>
    runCommand(
      region,
      scope,
      `{"find":${name},"filter":${filter},"sort":${JSON.stringify(sort)},"batchSize":${size}}`,
      { continuation },
    );
  const read = async (region: string, key: unknown[]) =>
    (await find(region, `{${match(key)}}`)).rows[0] ?? null;
  const equalTo = (json: string) => `{${match(keyIn(json))},"$expr":{"$eq":["$$ROOT",{"$literal":${json}}]}}`;
  /** An earlier attempt whose reply was lost may have stored this very document. */
  const insert = (json: string) =>
    write(`{"insert":${name},"documents":[${json}]}`).catch(async (error: Error) => {
      if (!error.message.includes('E11000') || (await find(scope.writer, equalTo(json))).rows.length === 0)
        throw error;
    });
  /** Writes if the whole document is unchanged. The server's atomic comparison takes 5 and 5.0 as equal; the read does not. */
  const writeIfCurrent = async (base: Item, command: (condition: string) => string) => {
    const json = jsonOf(base);
    const key = keyIn(json);
    const condition = `"q":${equalTo(json)},"collation":{"locale":"simple"}`;
    const isCurrent = jsonOf(await read(scope.writer, key)) === json;
    if (!isCurrent || (await write(command(condition))) !== 1) throw new Error(STALE_MESSAGE);
  };
  return {
    scope,
    template: `{\n  ${JSON.stringify(shardKey ?? 'name')}: ""\n}`,
    exampleFilter: '{price: {$gt: 10}}',
    keyFields: keyFields.map((path) => path.split('.')[0] ?? path),
    keyText: shardKey === undefined ? 'unsharded' : `shard key ${shardKey}`,
    addressOf: (item) => ({ id: idTextOf(item), key: JSON.stringify(keyIn(jsonOf(item))) }),
    idFilter,
    canSort: true,
    list: async (filter, continuation, size, sort) =>
      find(
        scope.reader,
        filterOf(filter),
        continuation,
        size,
        sort && { [sort.column]: sort.isDescending ? -1 : 1 },
      ),
    release: (continuation) => killCursor(scope, continuation),
    count: async (filter) =>
      Number(
        (await runCommand(scope.reader, scope, `{"count":${name},"query":${filterOf(filter)}}`)).rows[0]?.n,
      ),
    read: (region, { key }) => read(region, parseJson(key)),
    settle: (text) => indent(documentOf(text)),
    async save(text, base) {
      const json = documentOf(text, base && keyIn(jsonOf(base))[0]);
      if (base)
        await writeIfCurrent(
          base,
          (condition) => `{"update":${name},"updates":[{${condition},"u":${json}}]}`,
        );
      else await insert(json);
      const saved = await read(scope.writer, keyIn(json));
      if (saved === null) throw new Error('The document was saved, and has since been deleted.');
      return saved;
    },
    async replaceHidden(text, hidden) {
      const key = keyIn(jsonOf(hidden));
      const json = documentOf(text, key[0]);
      await write(`{"update":${name},"updates":[{"q":{${match(key)}},"u":${json},"upsert":true}]}`);
      if ((await read(scope.writer, key)) === null)
        throw new Error('The document still has a duplicate key.');
    },
    decode: (stored) => decodeStored(scope, stored),
    remove: (item) =>
      writeIfCurrent(item, (condition) => `{"delete":${name},"deletes":[{${condition},"limit":1}]}`),
  };
}
