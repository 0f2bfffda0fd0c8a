/** Creates the container that an import or a seed fills, and checks its key against the first rows. */
import { childOf, isJsonObject, type Json, type JsonObject, nearestName } from '../../base/index.ts';
import { splitPath } from '../../resource/index.ts';
import type { ItemRow, OtherApi } from '../files/item-ids.ts';
import type { BadRow } from '../files/text-file.ts';
import { CommandError } from '../terminal.ts';
import { ApiContainer, type ContainerName } from './api-container.ts';
import { partitionKeyOf } from './partition-keys.ts';
import type { SqlClient } from './sql-client.ts';

export interface ApiDefinition {
  /** As the user gave it. */
  readonly partitionKey?: string | undefined;
  readonly schema?: string | undefined;
  readonly throughput?: number | undefined;
}

/** The keys of the stored forms, which exports of earlier releases told the user to pass. */
const STORED_KEYS = /^\/?["']?(_partitionKey|\$pk|_pk)["']?$/;
const SAMPLE = { rows: 1000, characters: 4 << 20 };

/** The key as the API names it. @throws CommandError for one that the API cannot have. */
export function keyForApi(api: OtherApi, given: string | undefined): string | undefined {
  if (given === undefined || STORED_KEYS.test(given)) return undefined;
  const { paths } = partitionKeyOf(given);
  if (api === 'gremlin') return paths.join();
  const [path = '', other] = paths;
  if (api === 'mongo' && other === undefined)
    return splitPath(path)
      .map((name) => name.replace(/^~/, ''))
      .join('.');
  if (api === 'table' && paths.join() === '/PartitionKey') return undefined;
  const rule = { mongo: 'one shard key', table: 'the key PartitionKey', cassandra: 'its key in its schema' }[
    api
  ];
  throw new CommandError(`--partition-key ${given} does not apply: a container of this API has ${rule}`);
}

/** Creates the container, and its database if that is missing. */
export async function createInApi(
  client: SqlClient,
  api: OtherApi,
  name: ContainerName,
  { partitionKey: given, schema, throughput }: ApiDefinition,
): Promise<void> {
  const partitionKey = keyForApi(api, given) ?? null;
  if (api === 'cassandra' && schema === undefined)
    throw new CommandError(
      `${name.database}/${name.container} does not exist; create it with CQL, or give its columns, ` +
        "as in --schema 'id int PRIMARY KEY, name text'",
    );
  await new ApiContainer(client, api, { ...name, container: '' }).create({});
  await new ApiContainer(client, api, name).create({
    partitionKey,
    schema: schema ?? null,
    throughput: throughput === undefined ? null : { throughput },
  });
}

/** The first items, and all rows again. An error in reading the sample is thrown again at its place. */
export function sampled(rows: Iterable<ItemRow | BadRow>): [JsonObject[], Iterable<ItemRow | BadRow>] {
  const rest = rows[Symbol.iterator]();
  const first: (ItemRow | BadRow)[] = [];
  let failure: CommandError | undefined;
  try {
    for (let characters = 0; first.length < SAMPLE.rows && characters < SAMPLE.characters; ) {
      const { done, value } = rest.next();
      if (done) break;
      first.push(value);
      characters += 'text' in value ? value.text.length : 0;
    }
  } catch (error) {
    if (!(error instanceof CommandError) || first.length === 0) throw error;
    failure = error;
  }
  function* all(): Generator<ItemRow | BadRow> {
    yield* first;
    if (failure !== undefined) throw failure;
    yield* { [Symbol.iterator]: () => rest };
  }
  return [first.flatMap((row) => ('item' in row ? [row.item] : [])), all()];
}

/** @throws CommandError if no item has a path of the key, but some have one that is spelled almost alike. */
export function checkKeySpelling(paths: readonly (readonly string[])[], items: readonly JsonObject[]): void {
  for (const names of paths) {
    if (items.some((item) => names.reduce<Json | undefined>(childOf, item) !== undefined)) continue;
    const wanted = `/${names.join('/')}`;
    const present = [...new Set(items.flatMap((item) => pathsIn(item, '', 3)))];
    const words = (path: string) => path.toLowerCase().replace(/[^\p{L}\p{N}]/gu, '');
    const near =
      present.find((path) => words(path) === words(wanted)) ??
      (wanted.length > '/pk_'.length ? nearestName(wanted, present) : undefined);
    if (near !== undefined)
      throw new CommandError(
        `the rows lack the partition key ${wanted}, but have ${near}; nothing was created, ` +
          'because a partition key cannot be changed',
      );
  }
}

function pathsIn(item: JsonObject, prefix: string, depth: number): string[] {
  return Object.entries(item).flatMap(([name, value]) => {
    const path = `${prefix}/${/^[\w.$-]+$/.test(name) ? name : JSON.stringify(name)}`;
    return isJsonObject(value) && depth > 1 ? pathsIn(value, path, depth - 1) : [path];
  });
}

/**
 * The API of rows that no NoSQL application would have: the stored forms that earlier releases exported, and
 * entities for the database of the tables. `key` is the value of `--partition-key`.
 */
export function evidentApi(items: readonly JsonObject[], database: string, key = ''): OtherApi | undefined {
  const [first = {}] = items;
  if ('_cql' in first && '_pk' in first) return 'cassandra';
  if (database === 'TablesDB' && likelyApi(first) === 'table') return 'table';
  // The stored id of a document whose `_id` is no string begins with a tilde.
  const hasTypes = items.some(
    (item) =>
      (typeof item._id !== 'string' && String(item.id).startsWith('~')) ||
      Object.keys(item).some((name) => name.endsWith('@bson')),
  );
  return '_id' in first && (hasTypes || STORED_KEYS.test(key)) ? 'mongo' : undefined;
}

/** The API that an item seems to come from, unless that is NoSQL. */
export function likelyApi(item: JsonObject = {}): OtherApi | undefined {
  if ('_id' in item) return 'mongo';
  if ('$pk' in item || ('PartitionKey' in item && 'RowKey' in item)) return 'table';
  if ('_cql' in item) return 'cassandra';
  return 'label' in item && isJsonObject(item.properties) ? 'gremlin' : undefined;
}
