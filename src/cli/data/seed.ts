/** `--seed`: creates the databases, containers and items that are missing, and changes nothing else. */
import { stringifyJson } from '../../base/index.ts';
import { CommandError, messageOf } from '../terminal.ts';
import { itemRows, openItems } from './item-rows.ts';
import { keyNamesOf, partitionKeyOf, readPartitionKey } from './partition-keys.ts';
import { RowLoader, SeenItems } from './row-loader.ts';
import { readSeed, type SeedContainer, type SeedDatabase } from './seed-files.ts';
import { SqlClient } from './sql-client.ts';
import type { BadRow } from './text-file.ts';

const PROBLEMS_SHOWN = 10;

/** A server, and the path of its seed if it has one. */
export interface SeedTarget {
  readonly endpoint: string;
  readonly key: string;
  readonly path: string | undefined;
}

/** Deletes all databases and applies the seed. */
export async function resetToSeed(target: SeedTarget): Promise<void> {
  const client = new SqlClient(target.endpoint, target.key);
  const databases = await client.list<{ id: string }>('dbs', 'Databases');
  for (const { id } of databases) await client.demand({ method: 'DELETE', path: `dbs/${id}` }, 404);
  // The server logged the notes when it started.
  await applySeed(target, () => undefined);
}

/** @throws CommandError that names the file and line of what could not be loaded. */
export async function applySeed(target: SeedTarget, note: (message: string) => void): Promise<void> {
  if (target.path !== undefined) await createMissing(target, readSeed(target.path, note), note);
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
    await client.ensure('dbs', { id }, throughput);
    for (const container of containers) {
      const prefix = `seed of ${id}/${container.id}`;
      try {
        await seedContainer(client, `dbs/${id}/colls`, container, {
          seen,
          note: (message) => note(`${prefix}: ${message}`),
        });
      } catch (error) {
        throw new CommandError(`${prefix}: ${messageOf(error)}`);
      }
    }
  }
}

async function seedContainer(
  client: SqlClient,
  parent: string,
  container: SeedContainer,
  { seen, note }: { readonly seen: SeenItems; readonly note: (message: string) => void },
): Promise<void> {
  const { items = [], throughput, partitionKey: key = '/id', ...definition } = container;
  const partitionKey = typeof key === 'string' || Array.isArray(key) ? partitionKeyOf(String(key)) : key;
  await client.ensure(parent, { ...definition, partitionKey }, throughput);
  const link = `${parent}/${container.id}`;
  const isFile = typeof items === 'string';
  const rows = isFile
    ? openItems(items, { note, keyNames: keyNamesOf((await readPartitionKey(client, link)).paths) }).rows
    : itemRows(
        items.map((item, at) => ({ line: at + 1, text: stringifyJson(item) })),
        { note },
      );
  const placeOf = (line: number) => `${isFile ? `${items}, line` : 'item'} ${line}`;
  const problems: string[] = [];
  const onBadRow = ({ line, problem }: BadRow) => {
    if (problems.length < PROBLEMS_SHOWN) problems.push(`${placeOf(line)}: ${problem}`);
  };
  await new RowLoader({ client, link, keepExisting: true, seen, onBadRow, note }).load(rows, placeOf);
  if (problems.length > 0) throw new CommandError(problems.join('\n'));
}
