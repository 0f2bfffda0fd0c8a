/** Creates the container that an import or a seed fills, and checks its key against the first rows. */
import { childOf, isJsonObject, type Json, type JsonObject, nearestName } from '../../base/index.ts';
import { splitPath } from '../../resource/index.ts';
import type { OtherApi } from '../files/item-ids.ts';
import { CommandError } from '../terminal.ts';
import { ApiContainer, type ContainerName } from './api-container.ts';
import { partitionKeyOf } from './partition-keys.ts';
import type { SqlClient } from './sql-client.ts';

export interface ApiDefinition {
  /** As the user gave it. */
  readonly partitionKey?: string | undefined;
  /** MongoDB's `options` and `indexes`, in Extended JSON. */
  readonly settings?: string | undefined;
  readonly schema?: string | undefined;
  readonly throughput?: number | undefined;
}

/** The partition keys of the stored forms, which `export --api nosql` writes. */
const STORED_KEYS = /^\/?["']?(_partitionKey|\$pk|_pk)["']?$/;
const KEY_RULES = {
  mongo: 'one shard key',
  table: 'the key PartitionKey',
  cassandra: 'its key in its schema',
};

function keyProblem(api: OtherApi, given: string | undefined): string | undefined {
  if (given === undefined || STORED_KEYS.test(given) || api === 'gremlin') return undefined;
  const { paths } = partitionKeyOf(given);
  if (api === 'mongo' && paths.length === 1) return undefined;
  if (api === 'table' && paths.join() === '/PartitionKey') return undefined;
  return `--partition-key ${given} does not apply: a container of this API has ${KEY_RULES[api]}`;
}

/** The key as the API names it. @throws CommandError for one that the API cannot have. */
export function keyForApi(api: OtherApi, given: string | undefined): string | undefined {
  const problem = keyProblem(api, given);
  if (problem !== undefined) throw new CommandError(problem);
  if (given === undefined || STORED_KEYS.test(given) || api === 'table') return undefined;
  const { paths } = partitionKeyOf(given);
  if (api === 'gremlin') return paths.join();
  return splitPath(paths.join())
    .map((name) => name.replace(/^~/, ''))
    .join('.');
}

/**
 * Why the API cannot have a new container with this definition and these items; undefined if it can. Unless
 * the user has named the API, such a container is for NoSQL.
 */
export function apiMismatch(
  api: OtherApi,
  { partitionKey, schema }: ApiDefinition,
  items: readonly JsonObject[] = [],
): string | undefined {
  if (api === 'cassandra') return schema === undefined ? 'a table needs --schema' : undefined;
  if (api === 'table' && items.length > 0 && !items.some((item) => '$pk' in item || 'RowKey' in item))
    return 'the rows have no RowKey';
  const problem = keyProblem(api, partitionKey);
  const shardKey = problem === undefined && api === 'mongo' ? keyForApi(api, partitionKey) : undefined;
  if (shardKey === undefined) return problem;
  const fits = !shardKey.startsWith('$') && items.every((item) => hasPath(item, shardKey.split('.')));
  return fits ? undefined : `not every row has a shard key ${shardKey}`;
}

function hasPath(item: JsonObject, names: readonly string[]): boolean {
  return names.reduce<Json | undefined>(childOf, item) !== undefined;
}

/** @throws CommandError if a new container of the API needs a schema, and there is none. */
export function requireSchema(api: OtherApi, name: ContainerName, schema: string | undefined): void {
  if (api === 'cassandra' && schema === undefined)
    throw new CommandError(
      `${name.database}/${name.container} does not exist; create it with CQL, or give its columns, ` +
        "as in --schema 'id int PRIMARY KEY, name text'",
    );
}

/** Creates the container, and its database if that is missing. */
export async function createInApi(
  client: SqlClient,
  api: OtherApi,
  name: ContainerName,
  { partitionKey: given, schema, settings, throughput }: ApiDefinition,
): Promise<void> {
  const partitionKey = keyForApi(api, given) ?? null;
  requireSchema(api, name, schema);
  await new ApiContainer(client, api, { ...name, container: '' }).create({});
  await new ApiContainer(client, api, name).create({
    partitionKey,
    schema: schema ?? null,
    settings: settings ?? null,
    throughput: throughput === undefined ? null : { throughput },
  });
}

/**
 * Warns if no item has a path of the key, but some have one that is spelled almost alike.
 * @throws CommandError if the two differ only in letter case.
 */
export function checkKeySpelling(
  paths: readonly (readonly string[])[],
  items: readonly JsonObject[],
  note: (message: string) => void,
): void {
  for (const names of paths) {
    if (items.some((item) => hasPath(item, names))) continue;
    const wanted = `/${names.join('/')}`;
    const present = [...new Set(items.flatMap((item) => pathsIn(item, '', 3)))];
    const twin = present.find((path) => path.toLowerCase() === wanted.toLowerCase());
    if (twin !== undefined)
      throw new CommandError(
        `the rows lack the partition key ${wanted}, but have ${twin}; nothing was created, because a ` +
          `partition key cannot be changed. Name ${twin} in --partition-key, or create the container first`,
      );
    const words = (path: string) => path.toLowerCase().replace(/[^\p{L}\p{N}]/gu, '');
    const near =
      present.find((path) => words(path) === words(wanted)) ??
      (wanted.length > '/pk_'.length ? nearestName(wanted, present) : undefined);
    if (near !== undefined) note(`the rows lack the partition key ${wanted}, but have ${near}`);
  }
}

function pathsIn(item: JsonObject, prefix: string, depth: number): string[] {
  return Object.entries(item).flatMap(([name, value]) => {
    const path = `${prefix}/${/^[\w.$-]+$/.test(name) ? name : JSON.stringify(name)}`;
    return isJsonObject(value) && depth > 1 ? pathsIn(value, path, depth - 1) : [path];
  });
}

/**
 * The API of rows that no NoSQL application would have: the stored forms of `export --api nosql`, and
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
