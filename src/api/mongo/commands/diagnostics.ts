/** The commands with which shells and tools inspect a server. */
import { bsonSize, type Doc, doc, fromItemText, type Literal } from '../bson/index.ts';
import { type Collection, nameOf } from '../catalog/collection.ts';
import type { Command, Commands, Operation } from '../operation.ts';
import { indexSizes, sampleOf } from '../query/index-sizes.ts';
import { wholeCollection } from '../query/query.ts';
import { BSON_BYTES_MAX } from '../wire/message.ts';
import { bucketStats } from './time-series-buckets.ts';

/** The MongoDB version whose behaviour the API follows. */
export const VERSION = '7.0.0';

type StorageStats = Record<string, Literal> & {
  count: number;
  size: number;
  storageSize: number;
  nindexes: number;
  totalIndexSize: number;
};

/** The size of a collection's documents in BSON. It is extrapolated from the first of them. */
async function documentBytes(
  operation: Operation,
  collection: Collection,
  itemBytes: number,
): Promise<number> {
  const sample = await sampleOf(wholeCollection(operation, collection));
  const bytes = sample.reduce((sum, row) => sum + bsonSize(fromItemText(row.toString())), 0);
  return Math.round((bytes * itemBytes) / (sample.reduce((sum, row) => sum + row.length, 0) || 1));
}

/** `storageSize` is that of the stored items, which are JSON. */
export async function storageStats(
  operation: Operation,
  collection: Collection,
  scale?: number,
): Promise<StorageStats> {
  const count = await wholeCollection(operation, collection).count();
  const { itemBytes } = await operation.services.engine.resources.usage(collection.path);
  const scaleFactor = scale || 1;
  const bytes = await documentBytes(operation, collection, itemBytes);
  const [size, storageSize] = [Math.floor(bytes / scaleFactor), Math.floor(itemBytes / scaleFactor)];
  const avgObjSize = Math.floor(bytes / (count || 1));
  const sharded = collection.shardKey !== undefined;
  const indexBytes = [...(await indexSizes(wholeCollection(operation, collection), count))];
  const sizes = new Map(indexBytes.map(([name, bytes]) => [name, Math.floor(bytes / scaleFactor)]));
  const totalIndexSize = [...sizes.values()].reduce((sum, bytes) => sum + bytes, 0);
  return {
    count,
    size,
    avgObjSize,
    storageSize,
    nindexes: collection.indexes.length,
    indexSizes: sizes,
    totalIndexSize,
    totalSize: storageSize + totalIndexSize,
    capped: collection.cap !== undefined,
    max: collection.cap && (collection.options.get('max') ?? 0),
    maxSize: collection.cap && Math.floor(collection.cap.bytes / scaleFactor),
    timeseries: collection.timeSeries && bucketStats(collection, count, avgObjSize),
    sharded,
    scaleFactor,
  };
}

async function collStats(operation: Operation): Promise<Doc> {
  const collection = operation.services.catalog.require(operation.namespace);
  return doc({
    ns: nameOf(collection.path),
    ...(await storageStats(operation, collection, operation.count('scale'))),
  });
}

async function dbStats(operation: Operation): Promise<Doc> {
  const { database, services } = operation;
  const scaleFactor = operation.count('scale') || 1;
  const all = await Promise.all(
    services.catalog.list(database).map((one) => storageStats(operation, one, scaleFactor)),
  );
  const [objects, dataSize, storageSize, indexes, indexSize] = (
    ['count', 'size', 'storageSize', 'nindexes', 'totalIndexSize'] as const
  ).map((field) => all.reduce((sum, stats) => sum + stats[field], 0));
  return doc({
    db: database,
    collections: all.length,
    views: services.catalog.listAll(database).filter(({ view }) => view !== undefined).length,
    objects,
    avgObjSize: objects ? (scaleFactor * (dataSize ?? 0)) / objects : 0,
    dataSize,
    storageSize,
    indexes,
    indexSize,
    // `storageSize` and `indexSize` count only live data.
    ...(operation.flag('freeStorage') && {
      freeStorageSize: 0,
      indexFreeStorageSize: 0,
      totalFreeStorageSize: 0,
    }),
    scaleFactor,
  });
}

function getLog(operation: Operation): Doc {
  if (operation.string('getLog') === undefined) operation.missing('getLog');
  return doc({ totalLinesWritten: 0, log: [] });
}

const BUILD_INFO: Command = {
  access: 'open',
  run: () =>
    doc({
      version: VERSION,
      versionArray: [7, 0, 0, 0],
      modules: [],
      bits: 64,
      maxBsonObjectSize: BSON_BYTES_MAX,
    }),
};
const COLL_STATS: Command = { access: 'read', fields: ['scale', 'verbose'], run: collStats };
const DB_STATS: Command = { access: 'read', fields: ['scale', 'freeStorage'], run: dbStats };

/** The planner caches no plan and has no index filter, so a command on either finds nothing. */
function onPlanCache(reply: () => Doc): Command {
  const run = (operation: Operation): Doc => {
    // Called only for its check: `find` throws for a view.
    operation.services.catalog.find(operation.namespace);
    return reply();
  };
  return { access: 'read', fields: ['query', 'sort', 'projection', 'collation'], run };
}

export const DIAGNOSTIC_COMMANDS: Commands = {
  ping: { access: 'open', run: () => doc({}) },
  buildInfo: BUILD_INFO,
  buildinfo: BUILD_INFO,
  collStats: COLL_STATS,
  collstats: COLL_STATS,
  dbStats: DB_STATS,
  dbstats: DB_STATS,
  planCacheClear: onPlanCache(() => doc({})),
  planCacheClearFilters: onPlanCache(() => doc({})),
  planCacheListFilters: onPlanCache(() => doc({ filters: [] })),
  whatsmyuri: { access: 'open', run: ({ client }) => doc({ you: client.peer }) },
  // These replies are nearly empty: tenants may not see the host, its options or its log.
  hostInfo: {
    access: 'read',
    run: ({ client }) => doc({ system: { hostname: client.host }, os: {}, extra: {} }),
  },
  getCmdLineOpts: { access: 'read', run: () => doc({ argv: [], parsed: {} }) },
  getLog: { access: 'read', run: getLog },
};
