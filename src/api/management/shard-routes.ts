import { hasShard, isShardDraining, SHARDS_MAX, shardLogOf } from '../../account/index.ts';
import { isJsonObject, type Json, type JsonObject } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { Deployment } from './deployment.ts';
import { outlast } from './range-routes.ts';

/**
 * Adds the body's `count` of shards, in its `logGroup` if it names one, and waits until they have leaders.
 * @throws DatabaseError `BadRequest`, and `Conflict` when that is not possible now.
 */
export async function addShards(
  { deployment: { growth }, runtime }: { readonly deployment: Deployment; readonly runtime: Runtime },
  body: Json | undefined,
): Promise<JsonObject> {
  if (growth === undefined)
    throw new DatabaseError(
      'BadRequest',
      'Only a cluster gains shards while it runs; restart this server with more --workers.',
    );
  const { count, logGroup, ...others } = isJsonObject(body) ? body : {};
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) throw new DatabaseError('BadRequest', `There is no field '${unknown}'.`);
  if (typeof count !== 'number' || !Number.isInteger(count) || count < 1 || count >= SHARDS_MAX)
    throw new DatabaseError('BadRequest', `count must be a whole number from 1 to ${SHARDS_MAX - 1}.`);
  if (logGroup !== undefined && typeof logGroup !== 'string')
    throw new DatabaseError('BadRequest', 'logGroup must be the name of a log group.');
  const { added, logGroups } = await growth.add(count, logGroup);
  return {
    added,
    logGroups,
    isDone: await outlast(runtime, () => !added.every((shard) => growth.isLed(shard))),
  };
}

/**
 * Removes the body's `count` of shards, the highest, and waits until they are gone. 0 calls a removal off.
 * @throws DatabaseError `BadRequest`, and `Conflict` when that is not possible now.
 */
export async function removeShards(
  { deployment, runtime }: { readonly deployment: Deployment; readonly runtime: Runtime },
  body: Json | undefined,
): Promise<JsonObject> {
  const { growth, directory } = deployment;
  if (growth === undefined)
    throw new DatabaseError(
      'BadRequest',
      'Only a cluster loses shards while it runs; for fewer --workers, restore a backup.',
    );
  const { count, ...others } = isJsonObject(body) ? body : {};
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) throw new DatabaseError('BadRequest', `There is no field '${unknown}'.`);
  if (typeof count !== 'number' || !Number.isInteger(count) || count < 0)
    throw new DatabaseError('BadRequest', 'count must be a whole number, and not negative.');
  const removed = await growth.remove(count);
  const left = removed.map((shard) => shardLogOf(directory.state, shard));
  const remaining = () => left.filter((log) => hasShard(directory.state, log));
  await outlast(runtime, () => remaining().some(({ shard }) => isShardDraining(directory.state, shard)));
  return { removed, isDone: remaining().length === 0 };
}
