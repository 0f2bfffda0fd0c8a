/** The management routes that list, set, move and remove home regions, and let containers merge. */
import { isHiddenDatabase, type NamedHome, namedChoices } from '../../account/index.ts';
import { isJsonObject, type Json, type JsonObject } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { awaitPropagation } from './propagation.ts';
import { type RegionRouteOptions, regionOf } from './region-routes.ts';
import { checkFields } from './unknown-fields.ts';

const CREATE_FIRST = 'Create it first, or give it its choice in a seed.';

export function homeRows({ deployment }: RegionRouteOptions): JsonObject[] {
  return namedChoices(deployment.directory.state);
}

export function refusesHomes({ settings }: Pick<RegionRouteOptions, 'settings'>): boolean {
  return settings?.strict === true;
}

/** Whether the database or container has no home of its own, and no choice to merge. */
export function lacksHome(
  options: RegionRouteOptions,
  { database, container }: Omit<NamedHome, 'region'>,
): boolean {
  return !homeRows(options).some((row) => row.database === database && row.container === container);
}

/** Resolves with the body of the response once the handover is complete. */
export async function changeHome(options: RegionRouteOptions, body: Json | undefined): Promise<JsonObject> {
  const { deployment } = options;
  const { directory, changes } = deployment;
  checkFields(body, 'POST /homes', ['database', 'container', 'region', 'merge', 'force']);
  const {
    database,
    container = null,
    region: asked,
    merge = false,
    force = false,
  } = isJsonObject(body) ? body : ({} as JsonObject);
  if (typeof database !== 'string') throw new DatabaseError('BadRequest', 'database must name a database.');
  if (container !== null && typeof container !== 'string')
    throw new DatabaseError('BadRequest', 'container must name a container, or be left out.');
  if (typeof merge !== 'boolean') throw new DatabaseError('BadRequest', 'merge must be true or false.');
  if (merge && (asked ?? null) !== null)
    throw new DatabaseError('BadRequest', 'Give either a region or merge: a home decides every write.');
  if (!merge && asked === undefined)
    throw new DatabaseError('BadRequest', 'region must name a region, or be null to remove the home.');
  const region = merge || asked === null ? null : regionOf(deployment, body);
  if (typeof force !== 'boolean' || (force && region === null))
    throw new DatabaseError('BadRequest', 'force must be true or false, and needs a region.');
  if (region !== null && refusesHomes(options))
    throw new DatabaseError('BadRequest', 'Azure Cosmos DB has no home regions, so --strict refuses them.');
  const { databases, containers } = directory.state;
  const owner = Object.values(databases).find(({ id }) => id === database);
  if (owner === undefined || isHiddenDatabase(owner.rid))
    throw new DatabaseError('NotFound', `The account has no database '${database}'. ${CREATE_FIRST}`);
  const record =
    container === null
      ? owner
      : Object.values(containers).find(
          (one) => one.databaseRid === owner.rid && one.definition.id === container,
        );
  if (record === undefined)
    throw new DatabaseError(
      'NotFound',
      `The database '${database}' has no container '${container}'. ${CREATE_FIRST}`,
    );
  if (force && region !== null) await changes.forceHome(record.rid, region);
  else await changes.setHome(record.rid, merge ? false : region);
  await awaitPropagation(options);
  const named = { database, ...(container !== null && { container }), region };
  if (merge) return { ...named, merge };
  const inherits =
    container !== null && region === null ? directory.state.databases[owner.rid]?.home : undefined;
  return { ...named, ...(inherits && { inherits }), ...(inherits === false && { inheritsMerge: true }) };
}
