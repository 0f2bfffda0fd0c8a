/** The folders of mongodump: one for each database, with `NAME.bson` and `NAME.metadata.json` in it. */
import { readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { gunzipSync } from 'node:zlib';
import type { JsonObject } from '../../base/index.ts';
import { CommandError, messageOf } from '../terminal.ts';
import type { ApiContainer } from './api-container.ts';
import { entriesOf, isFolder } from './disk-file.ts';

export interface DumpedCollection {
  /** The id of its container. */
  readonly id: string;
  /** The path of its documents. A view has none. */
  readonly file: string | undefined;
  /** For `ApiDefinition`. */
  readonly settings: string;
  readonly indexes: readonly JsonObject[];
}

interface Metadata {
  readonly collectionName?: string;
  readonly options?: JsonObject;
  readonly indexes?: readonly JsonObject[];
}

const DOCUMENTS = /\.bson(\.gz)?$/i;
const METADATA = /\.metadata\.json(\.gz)?$/i;
const OF_THE_SERVER = /^(prelude\.json|oplog\.bson)(\.gz)?$/;
const SERVER_DATABASES = ['admin', 'config', 'local'];
const SERVER_COLLECTION = /^(system\.|(\$|%24)admin\.)/;

const stemOf = (path: string) => basename(path).replace(DOCUMENTS.test(path) ? DOCUMENTS : METADATA, '');

/** Whether the folder holds a dumped database. */
export function isDump(folder: string): boolean {
  const isCollection = (path: string) => DOCUMENTS.test(path) && !OF_THE_SERVER.test(basename(path));
  return isFolder(folder) && entriesOf(folder).some(isCollection);
}

export function isDumpFile(path: string): boolean {
  return DOCUMENTS.test(path) || METADATA.test(path) || OF_THE_SERVER.test(basename(path));
}

/** The folders of the databases in a whole dump, without those of the server itself. */
export function dumpedDatabases(folder: string, note: (message: string) => void): string[] {
  return entriesOf(folder).filter((path) => {
    const name = basename(path);
    if (name.startsWith('oplog.bson'))
      note(`${path} is skipped, and with it the writes made during the dump`);
    if (!isDump(path)) return false;
    if (SERVER_DATABASES.includes(name)) note(`${path} is skipped, because it belongs to MongoDB's server`);
    return !SERVER_DATABASES.includes(name);
  });
}

/** The collections of a database, and then its views. @throws CommandError */
export function dumpedCollections(
  folder: string,
  note: (message: string) => void,
  only?: string,
): DumpedCollection[] {
  const entries = entriesOf(folder);
  const files = [DOCUMENTS, METADATA].flatMap((kind) => entries.filter((path) => kind.test(path)));
  const stems = new Set(only === undefined ? files.map(stemOf) : [stemOf(only)]);
  return [...stems].flatMap((stem) => {
    const find = (kind: RegExp) => files.find((path) => kind.test(path) && stemOf(path) === stem);
    const file = find(DOCUMENTS);
    if (stem.startsWith('system.buckets.')) refuseBuckets(file ?? stem);
    if (only === undefined && SERVER_COLLECTION.test(stem)) {
      note(`${file ?? stem} is skipped, because it belongs to MongoDB's server`);
      return [];
    }
    return dumpedCollection(stem, file, readMetadata(find(METADATA)));
  });
}

export function isOfServer(database: string, collection: string): boolean {
  return SERVER_DATABASES.includes(database) || SERVER_COLLECTION.test(collection);
}

export function refuseBuckets(path: string): never {
  throw new CommandError(
    `${path} holds the compressed buckets of a time series; ` +
      'leave that collection out of the dump, and move it with mongoexport',
  );
}

export function dumpedCollection(
  name: string,
  file: string | undefined,
  { collectionName = name, options = {}, indexes = [] }: Metadata,
): DumpedCollection {
  return {
    // The MongoDB API escapes what a container's id cannot have.
    id: collectionName.replace(/[/\\?#]| $/g, (one) => encodeURIComponent(one).replace('%', '$')),
    file,
    settings: JSON.stringify({ options }),
    indexes: indexes.filter((index) => index.name !== '_id_'),
  };
}

function readMetadata(path: string | undefined): Metadata {
  if (path === undefined) return {};
  try {
    const bytes = readFileSync(path);
    return Object(JSON.parse(String(/\.gz$/i.test(path) ? gunzipSync(bytes) : bytes)));
  } catch (error) {
    throw new CommandError(`cannot read ${path}: ${messageOf(error)}`);
  }
}

/** Returns what the server has refused, each with its reason. */
export async function addIndexes(
  through: ApiContainer,
  container: string,
  indexes: readonly JsonObject[],
): Promise<string[]> {
  const createIndexes = container.replace(/\$(\w\w)/g, (_, hex) => decodeURIComponent(`%${hex}`));
  const problems: string[] = [];
  for (const { ns: _, ...index } of indexes) {
    const reason = await through.run(JSON.stringify({ createIndexes, indexes: [index] }));
    if (reason !== undefined) problems.push(`the index ${index.name} was not created: ${reason}`);
  }
  return problems;
}
