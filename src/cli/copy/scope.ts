/** The containers that a copy covers, on both sides. */
import { Refusal, type SqlClient } from '../data/sql-client.ts';
import { CommandError } from '../terminal.ts';
import type { Resource } from './definitions.ts';

/** Without a database, the whole account. */
export interface Scope {
  readonly database: string | undefined;
  readonly container: string | undefined;
}

export interface Listed {
  readonly database: Resource;
  /** By `DATABASE/CONTAINER`. */
  readonly containers: ReadonlyMap<string, Resource>;
}

/** @throws CommandError unless both accounts answer, and are not the same. */
export async function checkAccounts(source: SqlClient, target: SqlClient): Promise<void> {
  const from = await addressesOf(source, 'source');
  const to = await addressesOf(target, 'target');
  if (from.some((address) => to.includes(address)))
    throw new CommandError('--from and --to name the same account');
}

/** @throws CommandError if the source lacks the database or container that the user has named. */
export function checkListed({ database, container }: Scope, [listed]: readonly Listed[]): void {
  if (
    database !== undefined &&
    (listed === undefined || (container !== undefined && listed.containers.size === 0))
  )
    throw new CommandError(`${[database, container].filter(Boolean).join('/')} does not exist in the source`);
}

export async function listScope(client: SqlClient, scope: Scope): Promise<Listed[]> {
  const listed: Listed[] = [];
  for (const database of await client.list<Resource>('dbs', 'Databases')) {
    if (database.id !== (scope.database ?? database.id)) continue;
    const all = await client.list<Resource>(`dbs/${database.id}/colls`, 'DocumentCollections');
    const covered = all.filter(({ id }) => id === (scope.container ?? id));
    listed.push({ database, containers: new Map(covered.map((one) => [`${database.id}/${one.id}`, one])) });
  }
  return listed;
}

/** The endpoints of an account's regions. */
async function addressesOf(client: SqlClient, side: string): Promise<string[]> {
  const { text } = await client.demand({ method: 'GET', path: '' }).catch((error) => {
    if (!(error instanceof Refusal)) throw error;
    const problem =
      error.status === 401 ? `it does not accept the key or token; ${error.message}` : error.message;
    throw new CommandError(`cannot read the ${side} at ${client.endpoint}: ${problem}`);
  });
  const regions: { databaseAccountEndpoint: string }[] = JSON.parse(text).readableLocations ?? [];
  const endpoints = [client.endpoint, ...regions.map((region) => region.databaseAccountEndpoint)];
  return endpoints.map((endpoint) => new URL(endpoint).host.replace(/^(localhost|\[::1\])/, '127.0.0.1'));
}
