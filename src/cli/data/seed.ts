/** `--seed`: creates the missing databases, containers, items and homes, and changes nothing else. */

import { stringifyJson } from '../../base/index.ts';
import type { NamedHome, NamedMerge } from '../../deployment/index.ts';
import type { OtherApi } from '../files/item-ids.ts';
import { checkEncoding, type ItemFile, itemRows, openItems } from '../files/item-rows.ts';
import { addIndexes, seriesOf } from '../files/mongodump/collections.ts';
import { SeenItems } from '../files/row-keys.ts';
import type { BadRow, FileBytes } from '../files/text-file.ts';
import { CommandError, messageOf } from '../terminal.ts';
import { ApiContainer, findContainer } from './api-container.ts';
import { sha256, withUnpacked } from './disk-file.ts';
import { archivedSources, type Source } from './import-sources.ts';
import { isArchiveFile } from './mongo-dump.ts';
import { apiMismatch, createInApi } from './new-container.ts';
import { keyNamesOf, partitionKeyOf, readPartitionKey } from './partition-keys.ts';
import { RowLoader } from './row-loader.ts';
import { readSeed, type SeedContainer, type SeedDatabase } from './seed-files.ts';
import { SqlClient } from './sql-client.ts';

const PROBLEMS_SHOWN = 10;

/** A server, and the path of its seed if it has one. */
export interface SeedTarget {
  readonly endpoint: string;
  readonly key: string;
  readonly path: string | undefined;
}

/** Passes a body to `POST /homes`, unless its database or container has a choice of its own. */
type AddHome = (home: NamedHome | NamedMerge) => Promise<unknown>;

/** Deletes all databases and applies the seed. */
export async function resetToSeed(target: SeedTarget, addHome: AddHome): Promise<void> {
  const client = new SqlClient(target.endpoint, target.key);
  const databases = await client.list<{ id: string }>('dbs', 'Databases');
  for (const { id } of databases) await client.demand({ method: 'DELETE', path: `dbs/${id}` }, 404);
  // The server logged the notes when it started.
  await applySeed(target, addHome, () => undefined);
}

/** @throws CommandError that names the file and line of what could not be loaded. */
export async function applySeed(
  target: SeedTarget,
  addHome: AddHome,
  note: (message: string) => void,
): Promise<void> {
  if (target.path === undefined) return;
  const { databases, archives } = readSeed(target.path, note);
  for (const { id, containers } of databases)
    for (const { id: container, items, dumped } of containers)
      if (typeof items === 'string' && dumped === undefined && !isArchiveFile(items))
        await withUnpacked(items, async (bytes) => checkEncoding(bytes)).catch((error) => {
          throw new CommandError(`seed of ${id}/${container}: ${messageOf(error)}`);
        });
  await createMissing(target, databases, note);
  for (const { path, database } of archives)
    await withUnpacked(path, async (archive) => {
      for (const source of archivedSources(archive, { database, container: '' }, note))
        await createMissing(target, [{ id: source.database, containers: [archivedContainer(source)] }], note);
    });
  const add = async (
    owner: Omit<NamedHome, 'region'>,
    { home, merge = false }: Pick<SeedDatabase, 'home' | 'merge'>,
  ) => {
    try {
      if (merge !== false) await addHome({ ...owner, ...(home !== undefined && { region: home }), merge });
      else if (home !== undefined) await addHome({ ...owner, region: home });
    } catch (error) {
      throw new CommandError(`seed of ${Object.values(owner).join('/')}, home: ${messageOf(error)}`);
    }
  };
  for (const { id: database, containers, ...choice } of databases) {
    for (const container of containers) await add({ database, container: container.id }, container);
    await add({ database }, choice);
  }
}

/** @throws CommandError that names the container that could not be loaded. */
export async function createMissing(
  { endpoint, key }: Omit<SeedTarget, 'path'>,
  databases: readonly SeedDatabase[],
  note: (message: string) => void,
): Promise<void> {
  const client = new SqlClient(endpoint, key);
  // Several files may fill one container.
  const seen = new SeenItems();
  for (const { id, throughput, containers } of databases) {
    const api = containers.find((one) => one.api !== undefined && one.api !== 'nosql')?.api as
      | OtherApi
      | undefined;
    if (api === undefined) await client.ensure('dbs', { id }, throughput);
    else
      await new ApiContainer(client, api, { database: id, container: '' }).create({
        throughput: throughput === undefined ? null : { throughput },
      });
    for (const container of containers) {
      const prefix = `seed of ${id}/${container.id}`;
      try {
        await seedContainer(client, id, container, {
          seen,
          note: (message) => note(`${prefix}: ${message}`),
        });
      } catch (error) {
        throw new CommandError(`${prefix}: ${messageOf(error)}`);
      }
    }
  }
}

function archivedContainer({ container, file, dumped, bytes }: Source): SeedContainer {
  return { id: container, api: 'mongo', items: file ?? [], dumped, bytes };
}

/** Returns the container's API, unless that is NoSQL. */
async function ensureContainer(
  client: SqlClient,
  database: string,
  container: SeedContainer,
): Promise<ApiContainer | undefined> {
  const {
    items: _,
    home: _home,
    merge: _merge,
    bytes: _bytes,
    dumped,
    api: named,
    schema,
    throughput,
    partitionKey: key,
    ...definition
  } = container;
  const name = { database, container: container.id };
  const { api: found, paths } = await findContainer(client, name, named);
  const isText = typeof key === 'string' || Array.isArray(key);
  const keyText = key === undefined ? undefined : String(isText ? key : Object(key).paths);
  const terms = { partitionKey: keyText, schema, throughput, settings: dumped?.settings };
  const other = Object.keys(definition).find((property) => property !== 'id');
  const isInferred = named === undefined && paths === undefined && found !== undefined && found !== 'gremlin';
  const api = isInferred && (other ?? apiMismatch(found, terms)) !== undefined ? undefined : found;
  if (schema !== undefined && api !== 'cassandra')
    throw new CommandError('only a Cassandra table has a schema');
  // A graph is defined as a NoSQL container is.
  if (api === undefined || api === 'gremlin') {
    const partitionKey = isText || key === undefined ? partitionKeyOf(String(key ?? '/id')) : key;
    await client.ensure(`dbs/${database}/colls`, { ...definition, partitionKey }, throughput);
  } else if (paths === undefined) {
    if (other !== undefined) throw new CommandError(`'${other}' applies only to NoSQL and Gremlin`);
    await createInApi(client, api, name, terms);
  }
  return api && new ApiContainer(client, api, name);
}

async function seedContainer(
  client: SqlClient,
  database: string,
  container: SeedContainer,
  { seen, note }: { readonly seen: SeenItems; readonly note: (message: string) => void },
): Promise<void> {
  const { items = [], bytes, dumped } = container;
  if (typeof items === 'string' && container.api === 'mongo' && isArchiveFile(items))
    return withUnpacked(items, async (archive) => {
      for (const source of archivedSources(archive, { database, container: container.id }, note))
        await seedContainer(client, database, { ...container, ...archivedContainer(source) }, { seen, note });
    });
  const through = await ensureContainer(client, database, container);
  const link = `dbs/${database}/colls/${container.id}`;
  const placeOf = (line: number) => `${typeof items === 'string' ? `${items}, line` : 'item'} ${line}`;
  const problems: string[] = [];
  const onBadRow = ({ line, problem }: BadRow) => {
    if (problems.length < PROBLEMS_SHOWN) problems.push(`${placeOf(line)}: ${problem}`);
  };
  const load = ({ api, rows }: Pick<ItemFile, 'api' | 'rows'>) => {
    const target = api && new ApiContainer(client, api, { database, container: container.id });
    const rules = { keepExisting: true, repeats: 'skip', seen } as const;
    return new RowLoader({ client, link, through: target, ...rules, onBadRow, note }).load(rows, placeOf);
  };
  if (through && dumped)
    for (const problem of await addIndexes(through, container.id, dumped.indexes)) note(problem);
  const options = { api: through?.api, note, sha256, isSeed: true };
  if (typeof items === 'string') {
    const description = await through?.describe();
    const paths = (await readPartitionKey(client, link)).paths;
    const keyNames = [...keyNamesOf(paths), ...(description?.keyFields ?? [])];
    const [cqlColumns, series] = [description?.columns, seriesOf(dumped, description)];
    const otherApis = (container.api ?? through) === undefined ? (['gremlin'] as const) : [];
    const loadFile = async (file: FileBytes) =>
      load(await openItems(file, { ...options, otherApis, keyNames, cqlColumns, series }));
    await (bytes ? loadFile(bytes) : withUnpacked(items, loadFile));
  } else {
    const texts = items.map((item, at) => ({ line: at + 1, text: stringifyJson(item) }));
    await load({ api: through?.api, rows: itemRows(() => texts, options) });
  }
  if (problems.length > 0) throw new CommandError(problems.join('\n'));
}
