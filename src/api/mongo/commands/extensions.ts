/** Sharding, and the extension commands of Azure Cosmos DB. */
import type { OfferRecord } from '../../../account/index.ts';
import { checkThroughput, type Throughput } from '../../../resource/index.ts';
import { type Doc, doc, double, firstName, type Literal, MongoError, unsupported } from '../bson/index.ts';
import { DEFAULT_SCHEMA, type Namespace, nameOf } from '../catalog/collection.ts';
import { parseIndex, withIndex } from '../catalog/index-definition.ts';
import { parseNamespace } from '../catalog/namespace.ts';
import { rangeTokens } from '../change-stream/stream-start.ts';
import type { Commands, Operation } from '../operation.ts';
import { buildIndexes } from './indexes.ts';
import { moveCollection } from './move-collection.ts';
import { isRefusedStrictly } from './strict.ts';

function throughputOf(operation: Operation): Throughput | undefined {
  const throughput = operation.count('offerThroughput');
  const autoscale = operation.nested('autoScaleSettings')?.allow(['maxThroughput']);
  if (autoscale === undefined)
    return throughput === undefined ? undefined : checkThroughput({ kind: 'manual', throughput });
  if (throughput !== undefined)
    throw new MongoError('BadValue', 'offerThroughput and autoScaleSettings exclude each other');
  return checkThroughput({ kind: 'autoscale', maxThroughput: autoscale.count('maxThroughput') ?? 0 });
}

function offerOf({ services }: Operation, rid: string): OfferRecord | undefined {
  return Object.values(services.engine.account.offers).find(({ resourceRid }) => resourceRid === rid);
}

function describeThroughput(operation: Operation, rid: string): Record<string, Literal> {
  const throughput = offerOf(operation, rid)?.throughput;
  if (throughput === undefined) return {};
  if (throughput.kind === 'manual') return { provisionedThroughput: throughput.throughput };
  const { maxThroughput } = throughput;
  return { provisionedThroughput: maxThroughput / 10, autoScaleSettings: { maxThroughput } };
}

async function updateThroughput(operation: Operation, rid: string): Promise<Doc> {
  const wanted = throughputOf(operation);
  if (wanted === undefined) return doc({});
  const offer = offerOf(operation, rid);
  if (offer === undefined) throw new MongoError('BadValue', 'This resource has no throughput of its own');
  const { resources } = operation.services.engine;
  const content =
    wanted.kind === 'manual'
      ? { offerThroughput: wanted.throughput }
      : { offerAutopilotSettings: { maxThroughput: wanted.maxThroughput } };
  await resources.replaceOffer(offer.rid, { ...resources.readOffer(offer.rid), content });
  return doc({});
}

function namespaceOf(operation: Operation): Namespace {
  return {
    database: operation.database,
    container: operation.string('collection') ?? operation.missing('collection'),
  };
}

const databaseRidOf = ({ services, database }: Operation): string =>
  services.engine.resources.databaseRid(database);

async function createDatabase(operation: Operation): Promise<Doc> {
  if (await operation.services.catalog.createDatabase(operation.database, throughputOf(operation)))
    return doc({});
  throw new MongoError('NamespaceExists', `Database ${operation.database} already exists`);
}

async function createCollection(operation: Operation): Promise<Doc> {
  const { catalog } = operation.services;
  const namespace = namespaceOf(operation);
  if (catalog.find(namespace))
    throw new MongoError('NamespaceExists', `Collection ${nameOf(namespace)} already exists`);
  const indexes = (operation.documents('indexes') ?? [])
    .map(parseIndex)
    .reduce(withIndex, DEFAULT_SCHEMA.indexes);
  const schema = { ...DEFAULT_SCHEMA, indexes, shardKey: operation.string('shardKey') };
  await catalog.ensure(namespace, schema, throughputOf(operation));
  return doc({});
}

async function updateCollection(operation: Operation): Promise<Doc> {
  const { path, record } = operation.services.catalog.require(namespaceOf(operation));
  const indexes = operation.documents('indexes')?.map(parseIndex);
  await updateThroughput(operation, record.rid);
  if (indexes !== undefined) await buildIndexes(operation, path, indexes, { base: DEFAULT_SCHEMA.indexes });
  return doc({});
}

function getCollection(operation: Operation): Doc {
  const { path, name, record, shardKey, indexes } = operation.services.catalog.require(
    namespaceOf(operation),
  );
  return doc({
    database: path.database,
    collection: name,
    shardKeyDefinition: shardKey && { [shardKey]: 'Hash' },
    ...describeThroughput(operation, record.rid),
    indexes: operation.flag('showIndexes') ? indexes.map(({ spec }) => spec) : undefined,
  });
}

const THROUGHPUT = ['offerThroughput', 'autoScaleSettings'];

/** The commands that `customAction` names. */
export const CUSTOM_ACTIONS: Commands = {
  CreateDatabase: { access: 'write', fields: THROUGHPUT, run: createDatabase },
  UpdateDatabase: {
    access: 'write',
    fields: THROUGHPUT,
    run: (operation) => updateThroughput(operation, databaseRidOf(operation)),
  },
  GetDatabase: {
    access: 'read',
    run: (operation) =>
      doc({ database: operation.database, ...describeThroughput(operation, databaseRidOf(operation)) }),
  },
  CreateCollection: {
    access: 'write',
    fields: [...THROUGHPUT, 'collection', 'indexes', 'shardKey'],
    run: createCollection,
  },
  UpdateCollection: {
    access: 'write',
    fields: [...THROUGHPUT, 'collection', 'indexes'],
    run: updateCollection,
  },
  GetCollection: { access: 'read', fields: ['collection', 'showIndexes'], run: getCollection },
  GetChangeStreamTokens: {
    access: 'read',
    fields: ['collection', 'startAtOperationTime'],
    run: async (operation) =>
      doc({ resumeAfterTokens: await rangeTokens(operation, namespaceOf(operation)) }),
  },
};

async function shardCollection(operation: Operation): Promise<Doc> {
  const name = operation.refuse(['unique']).string('shardCollection') ?? operation.missing('shardCollection');
  const key = operation.document('key') ?? operation.missing('key');
  if (key.size !== 1) throw unsupported('A shard key of several fields');
  const [shardKey] = parseIndex(doc({ key, name: 'shardKey' })).fields;
  if (shardKey === undefined)
    throw new MongoError('BadValue', `The shard key ${firstName(key)} must be "hashed" or 1`);
  const collection = await operation.services.catalog.ensure(parseNamespace(name), {
    ...DEFAULT_SCHEMA,
    shardKey,
  });
  if (collection.shardKey === shardKey) return doc({ collectionsharded: name });
  if (collection.shardKey !== undefined)
    throw new MongoError('IllegalOperation', `${name} is already sharded by ${collection.shardKey}`);
  if (isRefusedStrictly(operation, 'Azure shards only a new collection'))
    throw new MongoError(
      'IllegalOperation',
      `${name} exists. As in Azure, --strict shards only a new collection`,
    );
  if (collection.cap !== undefined)
    throw new MongoError('InvalidOptions', 'A capped collection cannot be sharded');
  await moveCollection(operation, collection, { to: collection.path, changed: { shardKey } });
  return doc({ collectionsharded: name });
}

async function enableSharding({ services, namespace }: Operation): Promise<Doc> {
  await services.catalog.createDatabase(namespace.container);
  return doc({});
}

function getLastRequestStatistics({ client: { lastRequest } }: Operation): Doc {
  return doc({
    CommandName: lastRequest?.name,
    RequestCharge: double(lastRequest?.charge ?? 0),
    RequestDurationInMilliSeconds: BigInt(Math.round(lastRequest?.durationMs ?? 0)),
  });
}

export const EXTENSION_COMMANDS: Commands = {
  shardCollection: { access: 'write', fields: ['key', 'unique'], run: shardCollection },
  enableSharding: { access: 'write', run: enableSharding },
  getLastRequestStatistics: { access: 'read', run: getLastRequestStatistics },
};
