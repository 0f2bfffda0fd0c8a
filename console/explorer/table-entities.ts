/** Table entities, in the JSON of the Table API: `NAME@odata.type` gives a property's EDM type. */
import { type Scope, STALE_MESSAGE } from '../api/items.ts';
import {
  etagOf,
  exactNumber,
  type Item,
  jsonOf,
  parseItem,
  parseJson,
  pretty,
  standFor,
} from '../api/json.ts';
import { compact, withoutMembers } from '../api/json-text.ts';
import { type Page, runStatement, type StatementOptions } from '../api/sql.ts';
import type { ContainerName } from '../api/types.ts';
import type { ItemSource } from './item-source.ts';

const ANNOTATION = '@odata.type';
const TEMPLATE = { PartitionKey: '', RowKey: '', [`amount${ANNOTATION}`]: 'Edm.Int64', amount: '0' };

function entityOf(text: string): Item {
  const { 'odata.etag': etag, ...entity } = parseItem(text);
  const { Timestamp, ...written } = entity;
  const json = withoutMembers(text, ['odata.etag', 'Timestamp']);
  const fields = Object.entries({ ...written, Timestamp })
    .filter(([name]) => !name.endsWith(ANNOTATION))
    .map(([name, value]) => [
      name,
      entity[name + ANNOTATION] === 'Edm.Int64' ? exactNumber(String(value)) : value,
    ]);
  return standFor(Object.fromEntries(fields), { json, etag: String(etag) });
}

export async function runOnTable(
  region: string,
  scope: ContainerName,
  text: string,
  options?: StatementOptions,
): Promise<Page<Item>> {
  const page = await runStatement(region, 'table', scope, text, { ...options, typed: true });
  return { ...page, rows: (page.rows as string[]).map(entityOf) };
}

const keyOf = ({ PartitionKey, RowKey }: Item) => JSON.stringify([PartitionKey, RowKey]);
const literal = (text: unknown) => `'${String(text).replaceAll("'", "''")}'`;

function prepare(text: string): string {
  const { PartitionKey, RowKey, 'odata.etag': etag } = parseItem(text);
  if (typeof PartitionKey !== 'string' || typeof RowKey !== 'string')
    throw new Error('An entity needs a PartitionKey and a RowKey that are strings.');
  // An exported entity's ETag is no condition for writing it.
  return etag === undefined ? compact(text) : compact(text).replace('"odata.etag":', '"odata.exportedEtag":');
}

export function tableEntities(scope: Scope): ItemSource {
  const writeIfCurrent = (write: 'replace' | 'delete', json: string, base: Item) =>
    runOnTable(scope.writer, scope, `{"odata.etag":${JSON.stringify(etagOf(base))},${json.slice(1)}`, {
      write,
    }).catch((error: Error) => {
      throw /^The (update condition|specified resource)/.test(error.message)
        ? new Error(STALE_MESSAGE)
        : error;
    });
  return {
    scope,
    template: pretty(TEMPLATE),
    exampleFilter: "price gt 10 and PartitionKey eq 'a'",
    keyFields: ['PartitionKey', 'RowKey'],
    keyText: 'keys PartitionKey and RowKey',
    addressOf: (entity) => ({ id: String(entity.RowKey) || '""', key: keyOf(entity) }),
    idFilter: (id) => `RowKey eq ${literal(id)}`,
    list: (filter, continuation) => runOnTable(scope.reader, scope, filter, { continuation }),
    async read(region, { key }) {
      const [partition, row] = parseJson<unknown[]>(key).map(literal);
      return (
        (await runOnTable(region, scope, `PartitionKey eq ${partition} and RowKey eq ${row}`)).rows[0] ?? null
      );
    },
    async save(text, base) {
      const json = prepare(text);
      if (base && keyOf(base) !== keyOf(parseItem(json)))
        throw new Error('The keys of an entity cannot be changed.');
      const saving = base
        ? writeIfCurrent('replace', json, base)
        : runOnTable(scope.writer, scope, json, { write: 'insert' });
      return (await saving).rows[0] as Item;
    },
    decode: async (stored) =>
      (await runOnTable(scope.reader, scope, stored, { stored: true })).rows[0] ?? null,
    remove: (entity) => writeIfCurrent('delete', jsonOf(entity), entity),
  };
}
