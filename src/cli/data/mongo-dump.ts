/** The folders of mongodump: one for each database, with `NAME.bson` and `NAME.metadata.json` in it. */
import { readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { constants, gunzipSync } from 'node:zlib';
import { isArchive } from '../files/mongodump/archive.ts';
import {
  type DumpedCollection,
  dumpedCollection,
  type Metadata,
  SERVER_COLLECTION,
  SERVER_DATABASES,
} from '../files/mongodump/collections.ts';
import { bytesInMemory, signatureOf, textOf } from '../files/text-file.ts';
import { CommandError, messageOf } from '../terminal.ts';
import { entriesOf, isFolder, openFile } from './disk-file.ts';

const DOCUMENTS = /\.bson(\.gz)?$/i;
const METADATA = /\.metadata\.json(\.gz)?$/i;
const OF_THE_SERVER = /^(prelude\.json|oplog\.bson)(\.gz)?$/;

/** The documents of a time series are in `system.buckets.NAME.bson`. */
const stemOf = (path: string) =>
  basename(path)
    .replace(DOCUMENTS.test(path) ? DOCUMENTS : METADATA, '')
    .replace(/^system\.buckets\./, '');

/** Also if it is compressed. False for a file that cannot be read, which the import then reports. */
export function isArchiveFile(path: string): boolean {
  let file: ReturnType<typeof openFile> | undefined;
  try {
    file = openFile(path);
    if (!signatureOf(file).startsWith('1f8b')) return isArchive(file);
    return isArchive(
      bytesInMemory(path, gunzipSync(file.read(0, 4096), { finishFlush: constants.Z_SYNC_FLUSH })),
    );
  } catch {
    return false;
  } finally {
    file?.close();
  }
}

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
    if (only === undefined && SERVER_COLLECTION.test(stem)) {
      note(`${file ?? stem} is skipped, because it belongs to MongoDB's server`);
      return [];
    }
    return dumpedCollection(stem, file, readMetadata(find(METADATA)));
  });
}

function readMetadata(path: string | undefined): Metadata {
  if (path === undefined) return {};
  try {
    const bytes = readFileSync(path);
    return Object(JSON.parse(textOf(path, /\.gz$/i.test(path) ? gunzipSync(bytes) : bytes)));
  } catch (error) {
    throw new CommandError(`cannot read ${path}: ${messageOf(error)}`);
  }
}
