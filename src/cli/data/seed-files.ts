import { basename, dirname, join, parse, resolve } from 'node:path';
import { isJsonObject, type Json, type JsonObject, parseExact } from '../../base/index.ts';
import { formatOf, hasItemsExtension } from '../files/item-rows.ts';
import type { DumpedCollection } from '../files/mongodump/collections.ts';
import { type FileBytes, TextFile } from '../files/text-file.ts';
import { CommandError, messageOf } from '../terminal.ts';
import { API_NAMES } from './api-container.ts';
import { entriesOf, isFolder, openFile } from './disk-file.ts';
import { dumpedCollections, dumpedDatabases, isArchiveFile, isDump, isDumpFile } from './mongo-dump.ts';

export interface SeedDatabase {
  readonly id: string;
  readonly throughput?: number;
  readonly home?: string;
  readonly merge?: boolean;
  readonly containers: readonly SeedContainer[];
}

/** Any other property belongs to the container's definition in the SQL API. */
export interface SeedContainer {
  readonly id: string;
  /** Of a container that has to be created; its database's unless given. */
  readonly api?: string;
  /** The columns of a Cassandra table, in CQL. */
  readonly schema?: string;
  readonly partitionKey?: Json;
  readonly throughput?: number;
  readonly home?: string;
  readonly merge?: boolean;
  /** The items, or the path of their file. */
  readonly items?: readonly Json[] | string;
  /** Of a collection that mongodump has written. */
  readonly dumped?: DumpedCollection | undefined;
  /** Of a collection in an open archive, whose `items` is only a name. */
  readonly bytes?: FileBytes | undefined;
}

export interface Seed {
  readonly databases: readonly SeedDatabase[];
  /** The archives of mongodump. With an empty `database`, one names its databases itself. */
  readonly archives: readonly { readonly path: string; readonly database: string }[];
}

type Named = JsonObject & { readonly id: string };

const EXTENSIONS = '.json, .jsonl, .ndjson, .csv, .tsv, .xlsx, .bson, .graphml or .graphson';
const DEFINITION = '.container.json';
const CONTAINER_PROPERTY =
  /^(id|api|schema|partitionKey|throughput|home|merge|items|computedProperties|_\w+|\w+(Policy|Ttl|Config))$/;
const SHAPE = '{"databases":[{"id":"shop","containers":[{"id":"orders","partitionKey":"/id","items":[]}]}]}';

/** A container may be listed more than once; its first entry defines it. */
export function readSeed(path: string, note: (message: string) => void): Seed {
  if (isArchiveFile(path)) return { databases: [], archives: [{ path, database: '' }] };
  if (!isFolder(path)) return { databases: readManifest(path), archives: [] };
  const dumps = dumpedDatabases(path, note);
  const entries = entriesOf(path).filter((entry) =>
    isDump(entry) ? dumps.includes(entry) : dumps.length === 0 || !isDumpFile(entry),
  );
  const files = entries.filter((entry) => formatOf(entry) !== undefined && !isFolder(entry));
  const manifests = files.filter(isManifest);
  const declared = manifests.flatMap(readManifest);
  const used = declared.flatMap(({ containers }) => containers.map(({ items }) => items));
  const stray = files.find((file) => !manifests.includes(file) && !used.includes(resolve(file)));
  if (stray !== undefined)
    throw new CommandError(
      `${stray} belongs to no database; move it to ${join(path, 'DATABASE', basename(stray))}`,
    );
  const folders = entries.filter(isFolder);
  const archives: Seed['archives'][number][] = [];
  for (const file of [...entries, ...folders.flatMap(entriesOf)]) {
    const isRead = entries.includes(file) ? files.includes(file) : hasItemsExtension(file);
    if (isRead || isFolder(file) || used.includes(resolve(file))) continue;
    if (isArchiveFile(file))
      archives.push({ path: file, database: entries.includes(file) ? '' : basename(dirname(file)) });
    else note(`the seed skips ${file}; a database's file of items must end in ${EXTENSIONS}`);
  }
  // An archive creates its database for MongoDB, so a folder that has nothing else must not create it first.
  const inFolders = folders
    .map((folder) => readDatabaseFolder(folder, note))
    .filter(
      ({ id, containers }) => containers.length > 0 || !archives.some(({ database }) => database === id),
    );
  return { databases: [...declared, ...inFolders], archives };
}

function isManifest(path: string): boolean {
  return /\.json$/i.test(path) && /^\s*\{.*"databases"\s*:/s.test(readText(path, 1));
}

function readText(path: string, chunksMax = Number.POSITIVE_INFINITY): string {
  const file = openFile(path);
  try {
    const chunks: string[] = [];
    for (const chunk of new TextFile(file).chunks()) if (chunks.push(chunk) >= chunksMax) break;
    return chunks.join('');
  } finally {
    file.close();
  }
}

function readDatabaseFolder(folder: string, note: (message: string) => void): SeedDatabase {
  const dump = isDump(folder) ? dumpedCollections(folder, note) : [];
  const entries = entriesOf(folder).filter((path) => dump.length === 0 || !isDumpFile(path));
  const nested = entries.find(isFolder);
  if (nested !== undefined)
    throw new CommandError(`${nested} is a folder; the items of a container belong in ${nested}.json`);
  const definitions = entries.filter((path) => path.endsWith(DEFINITION));
  const itemFiles = entries.filter((path) => hasItemsExtension(path) && !definitions.includes(path));
  const containers = [
    ...definitions.map((path) => containerOf({ ...readObject(path), id: basename(path, DEFINITION) }, path)),
    ...itemFiles.map((path) => ({ id: parse(path.replace(/\.gz$/i, '')).name, items: path })),
    ...dump.map((dumped) => ({ id: dumped.id, api: 'mongo', items: dumped.file ?? [], dumped })),
  ];
  return { id: basename(folder), containers };
}

function readManifest(path: string): SeedDatabase[] {
  return namedObjects(readObject(path).databases, path).map((database) => {
    const unknown = Object.keys(database).find(
      (name) => !['id', 'throughput', 'home', 'merge', 'containers'].includes(name),
    );
    if (unknown !== undefined)
      throw new CommandError(`${path}: a database has no '${unknown}'; write ${SHAPE}`);
    const containers = namedObjects(database.containers ?? [], path).map((one) => containerOf(one, path));
    return { ...database, containers };
  });
}

function containerOf(container: Named, path: string): SeedContainer {
  const { items = [] } = container;
  // The server would ignore a misspelled `items` or `partitionKey`.
  const unknown = Object.keys(container).find((name) => !CONTAINER_PROPERTY.test(name));
  if (unknown !== undefined)
    throw new CommandError(`${path}: a container has no '${unknown}'; write ${SHAPE}`);
  const apis = ['nosql', ...Object.keys(API_NAMES)];
  if (!apis.includes(String(container.api ?? 'nosql')))
    throw new CommandError(`${path}: the api of '${container.id}' must be one of ${apis.join(', ')}`);
  if (typeof items === 'string') {
    const file = resolve(dirname(path), items);
    return { ...(isArchiveFile(file) && { api: 'mongo' }), ...container, items: file };
  }
  if (Array.isArray(items)) return { ...container, items };
  throw new CommandError(`${path}: the items of '${container.id}' must be an array or the name of a file`);
}

function namedObjects(list: Json | undefined, path: string): Named[] {
  if (Array.isArray(list) && list.every((one) => isJsonObject(one) && typeof one.id === 'string'))
    return list as Named[];
  throw new CommandError(`${path} must look like ${SHAPE}`);
}

function readObject(path: string): JsonObject {
  const text = readText(path);
  try {
    return Object(parseExact(text));
  } catch (error) {
    const offset = /position (\d+)/.exec(messageOf(error))?.[1];
    const place = offset === undefined ? '' : ` in line ${text.slice(0, Number(offset)).split('\n').length}`;
    throw new CommandError(`${path} is not valid JSON${place}: ${messageOf(error)}`);
  }
}
