/** Creating, changing, listing and dropping collections and databases. */

import { uniqueViolationOf } from '../../../engine/index.ts';
import {
  type Doc,
  doc,
  encodeDocument,
  expandCollation,
  fail,
  firstName,
  keyOf,
  MongoError,
  show,
  unsupported,
} from '../bson/index.ts';
import { type Collection, nameOf, viewDefinitionOf } from '../catalog/collection.ts';
import {
  COLL_MOD_OPTIONS,
  CREATE_OPTIONS,
  changedOptions,
  createdOptions,
} from '../catalog/collection-options.ts';
import { checkIdIndex, ID_INDEX, type Index, isOnId, parseIndex } from '../catalog/index-definition.ts';
import { initialIndexes, listedSpec, withFullCollation } from '../catalog/option-indexes.ts';
import { compileFilter } from '../match/index.ts';
import type { Commands, Operation } from '../operation.ts';
import { checkPipeline, type PipelineContext } from '../pipeline/index.ts';
import { pipelineContext } from '../query/pipeline-context.ts';
import { sourceOf } from '../session/cursors.ts';
import { CLUSTER, may, maySee } from '../users/rights.ts';
import { checkViewGraph } from '../views/resolve-view.ts';
import { asDuplicateKey } from '../write/duplicate-key.ts';
import { withChangedIndex } from './indexes.ts';

const NOT_IN_VIEWS = ['$out', '$merge', '$changeStream'];

/** Returns the options, after checking the view that they may define. */
function withViewChecked(operation: Operation, options: Doc): Doc {
  const view = viewDefinitionOf(options);
  if (view === undefined) return options;
  const { services, namespace } = operation;
  const refused = view.pipeline.map(firstName).find((name) => NOT_IN_VIEWS.includes(name ?? ''));
  if (refused !== undefined)
    throw new MongoError('OptionNotSupportedOnView', `${refused} cannot be used in a view definition`);
  checkViewGraph(services.catalog, namespace, view, options.get('collation') as Doc | undefined);
  // Check the pipeline as if text and geospatial indexes existed: the source collection may get them later.
  const own = pipelineContext(operation, operation.contextFor(undefined));
  const open: PipelineContext['open'] = (target, outer) => {
    const source = own.open(target, outer);
    return { ...source, context: { ...source.context, ...indexed } };
  };
  const indexed = { textFields: new Map(), geoField: 'any', open };
  checkPipeline(view.pipeline, { ...own, ...indexed });
  return options;
}

function keyOfOptions(options: Doc): string {
  return keyOf(new Map([...withFullCollation(options)].sort(([a], [b]) => (a < b ? -1 : 1))));
}

/** `idIndex` can only describe the index that the collection gets anyway. */
function checkGivenIdIndex(operation: Operation, options: Doc): void {
  const given = operation.document('idIndex');
  if (given === undefined) return;
  const other = ['viewOn', 'timeseries', 'clusteredIndex'].find((option) => options.has(option));
  if (other !== undefined) throw new MongoError('InvalidOptions', `'idIndex' is not allowed with '${other}'`);
  const index = parseIndex(given);
  if (!isOnId(index))
    throw new MongoError(
      'BadValue',
      `The field 'key' for an _id index must be {_id: 1}, but got ${show(index.key)}`,
    );
  checkIdIndex(given);
  const collationOf = (one: Index) =>
    keyOf(expandCollation(listedSpec(one, options).get('collation')) ?? null);
  if (collationOf(index) !== collationOf(ID_INDEX))
    throw new MongoError('BadValue', "'idIndex' must have the same collation as the collection.");
}

async function create(operation: Operation): Promise<Doc> {
  const { services, namespace } = operation;
  const options = withViewChecked(operation, createdOptions(operation));
  checkGivenIdIndex(operation, options);
  const schema = { options, indexes: initialIndexes(options), shardKey: undefined };
  const existing = services.catalog.findAny(namespace);
  if (existing !== undefined && operation.transaction !== undefined)
    throw new MongoError('NamespaceExists', `Collection ${nameOf(namespace)} already exists.`);
  const collection =
    existing ?? (await services.catalog.create(namespace, schema, operation.client.throughput));
  if (keyOfOptions(collection.options) !== keyOfOptions(options))
    throw new MongoError(
      'NamespaceExists',
      `Collection ${nameOf(collection.path)} already exists with different options`,
    );
  return doc({});
}

async function collMod(operation: Operation): Promise<Doc> {
  if (operation.flag('dryRun')) throw unsupported("The option 'dryRun' of collMod");
  const index = operation.nested('index');
  if (index?.flag('unique', true) === false) fail('BadValue', 'collMod cannot make an index non-unique');
  let reply = doc({});
  const altering = operation.services.catalog.alter(operation.namespace, (current) => {
    const options = withViewChecked(operation, changedOptions(operation, current));
    const changed = index && withChangedIndex(current.indexes, index);
    reply = changed?.reply ?? reply;
    return { options, indexes: changed?.indexes ?? current.indexes };
  });
  await altering.catch((error: unknown) => {
    if (uniqueViolationOf(error) === undefined) throw error;
    const { message } = asDuplicateKey(
      error,
      operation.services.catalog.require(operation.namespace),
    ) as MongoError;
    throw new MongoError(
      'CannotConvertIndexToUnique',
      `Resolve the duplicates before running collMod: ${message}`,
    );
  });
  return reply;
}

async function drop({ services: { catalog }, namespace }: Operation): Promise<Doc> {
  const collection = catalog.findAny(namespace);
  if (collection === undefined) return doc({});
  await catalog.drop(collection);
  return doc({ nIndexesWas: collection.view ? undefined : collection.indexes.length, ns: nameOf(namespace) });
}

async function dropDatabase({ services, database }: Operation): Promise<Doc> {
  await services.catalog.dropDatabase(database);
  return doc({});
}

/** Applies the `nameOnly` and `filter` of a list command. The filter sees only the fields of the reply. */
function listed(operation: Operation, entries: Doc[]): Promise<Doc[]> {
  const matcher = compileFilter(operation.document('filter') ?? new Map(), operation.contextFor(undefined));
  const shown = operation.flag('nameOnly')
    ? entries.map((entry) => doc({ name: entry.get('name'), type: entry.get('type') }))
    : entries;
  return operation.evaluator.filter(matcher.test, shown);
}

function entryOf({ name, options: stored, uuid, view, timeSeries }: Collection): Doc {
  const options = withFullCollation(stored);
  if (view !== undefined) return doc({ name, type: 'view', options, info: { readOnly: true } });
  if (timeSeries !== undefined) return doc({ name, type: 'timeseries', options, info: { readOnly: false } });
  const idIndex = options.has('clusteredIndex') ? undefined : listedSpec(ID_INDEX, options);
  return doc({ name, type: 'collection', options, info: { readOnly: false, uuid }, idIndex });
}

/** A `Collection` never changes, and frameworks list all of them after each test. */
const keptEntries = new WeakMap<Collection, Doc>();
const encodedEntries = new WeakMap<Doc, Buffer>();

function keptEntryOf(collection: Collection): Doc {
  const kept = keptEntries.get(collection);
  if (kept !== undefined) return kept;
  const entry = entryOf(collection);
  keptEntries.set(collection, entry);
  encodedEntries.set(entry, encodeDocument(entry));
  return entry;
}

/** The collections that the filter may match. Drivers ask for one by name to get its options. */
function candidatesOf(operation: Operation): Collection[] {
  const { database, services } = operation;
  const name = operation.document('filter')?.get('name');
  if (typeof name !== 'string') return services.catalog.listAll(database);
  const named = services.catalog.findAny({ database, container: name });
  return named === undefined ? [] : [named];
}

async function listCollections(operation: Operation): Promise<Doc> {
  const seen = candidatesOf(operation).filter(({ name }) => maySee(operation, operation.database, name));
  const entries = await listed(operation, seen.map(keptEntryOf));
  const encode = (entry: Doc) => encodedEntries.get(entry) ?? encodeDocument(entry);
  return operation.services.cursors.open(operation, '$cmd.listCollections', sourceOf([entries], encode));
}

async function listDatabases(operation: Operation): Promise<Doc> {
  const { catalog, engine } = operation.services;
  const listsAll =
    may(operation, 'listDatabases', CLUSTER) && operation.value('authorizedDatabases') !== true;
  const entries = Object.values(engine.account.databases).map(async ({ id, model }) => {
    if (!listsAll && !maySee(operation, id)) return [];
    const collections = catalog.list(id);
    if (collections.length === 0 && (model?.api !== 'mongo' || catalog.isHiddenDatabase(id))) return [];
    const usages = await Promise.all(collections.map(({ path }) => engine.resources.usage(path)));
    const bytes = usages.reduce((sum, { itemBytes }) => sum + itemBytes, 0);
    return doc({ name: id, sizeOnDisk: BigInt(bytes), empty: collections.length === 0 });
  });
  const databases = await listed(operation, (await Promise.all(entries)).flat());
  if (operation.flag('nameOnly')) return doc({ databases });
  const totalSize = databases.reduce((sum, entry) => sum + (entry.get('sizeOnDisk') as bigint), 0n);
  return doc({ databases, totalSize, totalSizeMb: totalSize >> 20n });
}

export const COLLECTION_COMMANDS: Commands = {
  create: {
    access: 'write',
    fields: [...CREATE_OPTIONS, 'idIndex'],
    run: create,
  },
  collMod: { access: 'write', fields: [...COLL_MOD_OPTIONS, 'index', 'dryRun'], run: collMod },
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
