/** Enforces an account's `disableKeyBasedMetadataWriteAccess`. */
import { securityOf } from '../account/index.ts';
import { DatabaseError } from '../errors/index.ts';
import type { Engine } from './engine.ts';

const REFUSAL =
  'The account has disableKeyBasedMetadataWriteAccess, so clients cannot change databases, containers, ' +
  'throughput or scripts. Use the resource provider, such as with az or a template.';

/** The engine as clients get it. While the setting is on, it refuses changes of definitions. */
export function guardDefinitions(engine: Engine): Engine {
  const { resources, scripts } = engine;
  const guard =
    <A extends unknown[], R>(change: (...all: A) => Promise<R>) =>
    (...all: A): Promise<R> =>
      securityOf(engine.account).disableKeyBasedMetadataWriteAccess
        ? Promise.reject(new DatabaseError('Forbidden', REFUSAL))
        : change(...all);
  return {
    ...engine,
    get account() {
      return engine.account;
    },
    resources: {
      createDatabase: guard((...all) => resources.createDatabase(...all)),
      replaceDatabase: guard((...all) => resources.replaceDatabase(...all)),
      deleteDatabase: guard((...all) => resources.deleteDatabase(...all)),
      dropMongoDatabase: guard((...all) => resources.dropMongoDatabase(...all)),
      createContainer: guard((...all) => resources.createContainer(...all)),
      replaceContainer: guard((...all) => resources.replaceContainer(...all)),
      renameContainer: guard((...all) => resources.renameContainer(...all)),
      deleteContainer: guard((...all) => resources.deleteContainer(...all)),
      replaceOffer: guard((...all) => resources.replaceOffer(...all)),
      truncateContainer: (path) => resources.truncateContainer(path),
      acceptCopies: (path) => resources.acceptCopies(path),
      keepDropped: (rid) => resources.keepDropped(rid),
      listDatabases: () => resources.listDatabases(),
      readDatabase: (database) => resources.readDatabase(database),
      databaseOf: (database) => resources.databaseOf(database),
      databaseRid: (database) => resources.databaseRid(database),
      listContainers: (database) => resources.listContainers(database),
      readContainer: (path) => resources.readContainer(path),
      containerOf: (path) => resources.containerOf(path),
      listPartitionKeyRanges: (path) => resources.listPartitionKeyRanges(path),
      listOffers: () => resources.listOffers(),
      readOffer: (rid) => resources.readOffer(rid),
      missingIndexes: (path, query) => resources.missingIndexes(path, query),
      usage: (path, rangeId) => resources.usage(path, rangeId),
      indexFigures: (path) => resources.indexFigures(path),
    },
    scripts: {
      ...scripts,
      create: guard(scripts.create),
      upsert: guard(scripts.upsert),
      replace: guard(scripts.replace),
      delete: guard(scripts.delete),
    },
  };
}
