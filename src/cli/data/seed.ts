/** `--seed`: creates the databases, containers and items that are missing, and changes nothing else. */
import { CommandError, messageOf } from '../terminal.ts';
import { BulkLoader, partitionKeyOf } from './bulk-loader.ts';
import { type BadRow, itemRows, openItems } from './item-rows.ts';
import { readSeed, type SeedContainer } from './seed-files.ts';
import { SqlClient } from './sql-client.ts';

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
  const databases: { id: string }[] = [];
  for await (const page of client.pages({ method: 'GET', path: 'dbs' }))
    databases.push(...JSON.parse(page).Databases);
  for (const { id } of databases) await client.demand({ method: 'DELETE', path: `dbs/${id}` }, 404);
  // The server logged the notes when it started.
  await applySeed(target, () => undefined);
}

/** @throws CommandError that names the file and line of what could not be loaded. */
export async function applySeed(
  { endpoint, key, path }: SeedTarget,
  note: (message: string) => void,
): Promise<void> {
  if (path === undefined) return;
  const client = new SqlClient(endpoint, key);
  for (const { id, throughput, containers } of readSeed(path)) {
    await client.ensure('dbs', { id }, throughput);
    for (const container of containers) {
      const prefix = `seed of ${id}/${container.id}`;
      try {
        await seedContainer(client, `dbs/${id}/colls`, container, (message) => note(`${prefix}: ${message}`));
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
  note: (message: string) => void,
): Promise<void> {
  const { items = [], throughput, partitionKey: key = '/id', ...definition } = container;
  const partitionKey = typeof key === 'string' || Array.isArray(key) ? partitionKeyOf(String(key)) : key;
  await client.ensure(parent, { ...definition, partitionKey }, throughput);
  const isFile = typeof items === 'string';
  const rows = isFile
    ? openItems(items, { note }).rows
    : itemRows(
        items.map((item, at) => ({ line: at + 1, text: JSON.stringify(item) })),
        note,
      );
  const problems: string[] = [];
  const onBadRow = ({ line, problem }: BadRow) => {
    if (problems.length < PROBLEMS_SHOWN)
      problems.push(`${isFile ? `${items}, line` : 'item'} ${line}: ${problem}`);
  };
  await new BulkLoader({
    client,
    link: `${parent}/${container.id}`,
    keepExisting: true,
    onBadRow,
    note,
  }).load(rows);
  if (problems.length > 0) throw new CommandError(problems.join('\n'));
}
