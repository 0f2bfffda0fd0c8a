/** Finds the files that an import reads, and the container of each. */
import { basename, dirname, resolve } from 'node:path';
import { openItems } from '../files/item-rows.ts';
import { archivedCollections } from '../files/mongodump/archive.ts';
import type { DumpedCollection } from '../files/mongodump/collections.ts';
import { sampled } from '../files/row-sample.ts';
import type { FileBytes } from '../files/text-file.ts';
import { CommandError } from '../terminal.ts';
import type { ContainerName } from './api-container.ts';
import { entriesOf, isFolder, sha256, withUnpacked } from './disk-file.ts';
import { dumpedCollections, dumpedDatabases, isDump } from './mongo-dump.ts';

export interface Source extends ContainerName {
  /** Undefined for a view in a dump. */
  readonly file: string | undefined;
  readonly dumped?: DumpedCollection | undefined;
  /** Set for a pipe and for a collection in an archive, whose `file` is only a name. */
  readonly bytes?: FileBytes;
}

/** For a dump, the names that the user has left out are empty. @throws CommandError */
export async function sourcesOf(
  path: string,
  { database, container }: ContainerName,
  note: (message: string) => void,
  encoding: string | undefined,
): Promise<Source[]> {
  if (!isFolder(path)) {
    const isDumped = /\.bson(\.gz)?$/i.test(path) && isFolder(dirname(path));
    return [
      {
        database,
        container,
        file: path,
        dumped: isDumped ? dumpedCollections(dirname(path), note, path)[0] : undefined,
      },
    ];
  }
  const folders = isDump(path) ? [path] : dumpedDatabases(path, note);
  if (folders.length === 0 && container === '') throw new CommandError(`${path} is no folder of mongodump`);
  if (folders.length === 0)
    return (await graphFiles(path, encoding)).map((file) => ({ database, container, file }));
  const nameOf = (folder: string) => basename(resolve(folder));
  return chosen(folders, database, nameOf).flatMap((folder) =>
    chosen(dumpedCollections(folder, note), container, ({ id }) => id).map((dumped) => ({
      database: database || nameOf(folder),
      container: container || dumped.id,
      file: dumped.file,
      dumped,
    })),
  );
}

/** As `sourcesOf`, for an open archive of mongodump. */
export function archivedSources(
  archive: FileBytes,
  { database, container }: ContainerName,
  note: (message: string) => void,
): Source[] {
  const all = archivedCollections(archive, note);
  if (all.length === 0) throw new CommandError(`${archive.path} has no collection`);
  return chosen([...new Set(all.map((one) => one.database))], database, String).flatMap((name) => {
    const own = all.filter((one) => one.database === name);
    return chosen(own, container, ({ id }) => id).map((dumped) => ({
      database: database || name,
      container: container || dumped.id,
      file: dumped.file,
      bytes: dumped.bytes,
      dumped,
    }));
  });
}

/** A name picks one of several, or renames the only one. */
function chosen<T>(all: readonly T[], name: string, nameOf: (one: T) => string): readonly T[] {
  if (name === '' || all.length === 1) return all;
  const named = all.filter((one) => nameOf(one) === name);
  if (named.length === 0)
    throw new CommandError(`the dump has no '${name}', only ${all.map(nameOf).join(', ')}`);
  return named;
}

/** Neptune keeps vertices and edges in files of their own. Those of the vertices come first. */
async function graphFiles(folder: string, encoding: string | undefined): Promise<string[]> {
  const [vertices, edges]: [string[], string[]] = [[], []];
  const files = entriesOf(folder).flatMap((path) => (isFolder(path) ? entriesOf(path) : path));
  const refusal = `${folder} is a folder, but neither a dump of MongoDB nor a graph in Neptune's CSV`;
  // Neptune's export puts its settings and statistics beside the graph.
  for (const path of files.filter((file) => !/\.(json|md)$/i.test(file)))
    await withUnpacked(path, async (bytes) => {
      const { api, rows } = await openItems(bytes, {
        otherApis: ['gremlin'],
        encoding,
        sha256,
        note: () => undefined,
      });
      if (api !== 'gremlin') throw new CommandError(`${refusal}: see ${path}`);
      (sampled(rows)[0][0]?.outV === undefined ? vertices : edges).push(path);
    });
  if (vertices.length + edges.length === 0) throw new CommandError(refusal);
  return [...vertices, ...edges];
}
