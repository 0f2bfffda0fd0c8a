/** Creating, changing, listing and dropping collections and databases. */
import { type Doc, doc, keyOf, MongoError } from '../bson/index.ts';
import { DEFAULT_SCHEMA, nameOf } from '../catalog/collection.ts';
import { ID_INDEX } from '../catalog/index-definition.ts';
import { compileFilter } from '../match/index.ts';
import type { Commands, Operation } from '../operation.ts';
import { sourceOf } from '../session/cursors.ts';
import { withChangedIndex } from './indexes.ts';

const OPTIONS = ['validator', 'validationLevel', 'validationAction', 'changeStreamPreAndPostImages'];
const UNSUPPORTED_OPTIONS = [
  ...['capped', 'size', 'max', 'viewOn', 'pipeline', 'timeseries', 'clusteredIndex', 'expireAfterSeconds'],
  ...['encryptedFields', 'storageEngine', 'indexOptionDefaults'],
];

function optionsOf(operation: Operation): Doc {
  operation.refuse(UNSUPPORTED_OPTIONS);
  const validator = operation.document('validator');
  compileFilter(validator ?? new Map(), operation.contextFor(undefined));
  return doc({
    validator,
    validationLevel: operation.choice('validationLevel', ['off', 'strict', 'moderate']),
    validationAction: operation.choice('validationAction', ['error', 'warn']),
    collation: operation.document('collation'),
    changeStreamPreAndPostImages: operation.document('changeStreamPreAndPostImages'),
  });
}

async function create(operation: Operation): Promise<Doc> {
  const options = optionsOf(operation);
  const collection = await operation.services.catalog.ensure(operation.namespace, {
    ...DEFAULT_SCHEMA,
    options,
  });
  if (keyOf(collection.options) !== keyOf(options))
    throw new MongoError(
      'NamespaceExists',
      `Collection ${nameOf(collection.path)} already exists with different options`,
    );
  return doc({});
}

async function collMod(operation: Operation): Promise<Doc> {
  const changed = optionsOf(operation);
  const index = operation.nested('index');
  await operation.services.catalog.alter(operation.namespace, ({ options, indexes }) => ({
    options: new Map([...options, ...changed]),
    indexes: index === undefined ? indexes : withChangedIndex(indexes, index),
  }));
  return doc({});
}

async function drop({ services: { catalog }, namespace }: Operation): Promise<Doc> {
  const collection = catalog.find(namespace);
  if (collection === undefined) return doc({});
  await catalog.drop(collection);
  return doc({ nIndexesWas: collection.indexes.length, ns: nameOf(namespace) });
}

async function dropDatabase({ services, database }: Operation): Promise<Doc> {
  await services.catalog.dropDatabase(database);
  return doc({ dropped: database });
}

/** Applies the `filter` and `nameOnly` of a list command. */
function listed(operation: Operation, entries: Doc[]): Doc[] {
  const matcher = compileFilter(operation.document('filter') ?? new Map(), operation.contextFor(undefined));
  const matching = entries.filter((entry) => matcher.test(entry));
  if (!operation.flag('nameOnly')) return matching;
  return matching.map((entry) => doc({ name: entry.get('name'), type: entry.get('type') }));
}

function listCollections(operation: Operation): Promise<Doc> {
  const { catalog, cursors } = operation.services;
  const entries = catalog.list(operation.database).map(({ name, options, uuid }) =>
    doc({
      name,
      type: 'collection',
      options,
      info: { readOnly: false, uuid },
      idIndex: ID_INDEX.spec,
    }),
  );
  return cursors.open(operation, '$cmd.listCollections', sourceOf([listed(operation, entries)]));
}

async function listDatabases(operation: Operation): Promise<Doc> {
  const { catalog, engine } = operation.services;
  const entries = Object.values(engine.account.databases).map(async ({ id, model }) => {
    const collections = catalog.list(id);
    if (collections.length === 0 && model?.api !== 'mongo') return [];
    const usages = await Promise.all(collections.map(({ path }) => engine.resources.usage(path)));
    const bytes = usages.reduce((sum, { itemBytes }) => sum + itemBytes, 0);
    return doc({ name: id, sizeOnDisk: BigInt(bytes), empty: collections.length === 0 });
  });
  const databases = listed(operation, (await Promise.all(entries)).flat());
  if (operation.flag('nameOnly')) return doc({ databases });
  const totalSize = databases.reduce((sum, entry) => sum + (entry.get('sizeOnDisk') as bigint), 0n);
  return doc({ databases, totalSize, totalSizeMb: totalSize >> 20n });
}

export const COLLECTION_COMMANDS: Commands = {
  create: {
    access: 'write',
    fields: [...OPTIONS, ...UNSUPPORTED_OPTIONS, 'collation', 'idIndex'],
    run: create,
  },
  collMod: { access: 'write', fields: [...OPTIONS, ...UNSUPPORTED_OPTIONS, 'index'], run: collMod },
  drop: { access: 'write', run: drop },
  dropDatabase: { access: 'write', run: dropDatabase },
  listCollections: {
    access: 'read',
    fields: ['filter', 'nameOnly', 'authorizedCollections', 'cursor'],
    run: listCollections,
  },
  listDatabases: {
    access: 'read',
    fields: ['filter', 'nameOnly', 'authorizedDatabases'],
    run: listDatabases,
  },
};
