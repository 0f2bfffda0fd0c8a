/** MongoDB databases and collections, through the API's extension commands. */
import { isDeepStrictEqual } from 'node:util';
import type { JsonObject } from '../../../base/index.ts';
import { badRequest } from '../http/errors.ts';
import { flag, integer, object, objects, required, texts } from '../http/fields.ts';
import { runStatement } from './data-plane.ts';
import type { Definition, Family, Target } from './family.ts';

export const MONGO: Family = {
  databases: 'mongodbDatabases',
  containers: 'collections',
  api: 'mongo',
  createDatabase: (definition) => run(definition, 'CreateDatabase', offerOf(definition)),
  createContainer: (definition) =>
    run(definition, 'CreateCollection', {
      ...offerOf(definition),
      shardKey: shardKeyOf(definition),
      indexes: indexesOf(definition, []),
    }),
  async updateContainer(definition) {
    const old = await run(definition, 'GetCollection', { showIndexes: true });
    const shardKey = shardKeyOf(definition);
    if (shardKey !== undefined && !Object.hasOwn(object(old, 'shardKeyDefinition') ?? {}, shardKey))
      throw badRequest("A collection's shard key cannot change.");
    const existing = (objects(old, 'indexes') ?? []).filter(({ name }) => name !== '_id_');
    const indexes = indexesOf(definition, existing) ?? existing;
    if (indexes.length !== existing.length || indexes.some((index) => !existing.includes(index)))
      await run(definition, 'UpdateCollection', { indexes });
  },
  async describe(target) {
    const collection = await run(target, 'GetCollection', { showIndexes: true });
    const shardKey = object(collection, 'shardKeyDefinition');
    return { ...(shardKey && { shardKey }), indexes: objects(collection, 'indexes')?.map(showIndex) ?? [] };
  },
};

async function run(
  { hosted, database, container }: Target,
  customAction: string,
  fields: object,
): Promise<JsonObject | undefined> {
  const command = { customAction, collection: container || undefined, ...fields };
  return (await runStatement(hosted, 'mongo', database, JSON.stringify(command)))[0];
}

function offerOf({ throughput }: Definition): object {
  if (throughput?.kind !== 'autoscale') return { offerThroughput: throughput?.throughput };
  return { autoScaleSettings: { maxThroughput: throughput.maxThroughput } };
}

function shardKeyOf({ resource }: Definition): string | undefined {
  const [field, ...more] = Object.keys(object(resource, 'shardKey') ?? {});
  if (more.length > 0) throw badRequest('A shard key has one field.');
  return field;
}

/**
 * The MongoDB specifications of the requested indexes. The provider's format has no names, directions or
 * filters, so an existing index that looks the same in that format is kept as it is.
 */
function indexesOf({ resource }: Definition, existing: readonly JsonObject[]): JsonObject[] | undefined {
  const specs = objects(resource, 'indexes')?.flatMap((index) => {
    const keys = required(texts, object(index, 'key'), 'keys');
    if (isDeepStrictEqual(keys, ['_id'])) return [];
    const spec = {
      key: Object.fromEntries(keys.map((key) => [key, 1])),
      name: keys.map((key) => `${key}_1`).join('_'),
      ...optionsOf(object(index, 'options')),
    };
    const same = existing.filter((old) => isDeepStrictEqual(showIndex(old), showIndex(spec)));
    return same.length > 0 ? same : [spec];
  });
  return specs && [...new Set(specs)];
}

function optionsOf(source: JsonObject | undefined): JsonObject {
  const expireAfterSeconds = integer(source, 'expireAfterSeconds');
  return {
    ...(flag(source, 'unique') && { unique: true }),
    ...(expireAfterSeconds !== undefined && { expireAfterSeconds }),
  };
}

function showIndex(spec: JsonObject): JsonObject {
  return {
    key: { keys: Object.keys(object(spec, 'key') ?? {}) },
    options: optionsOf({ ...spec, unique: Boolean(spec.unique) }),
  };
}
