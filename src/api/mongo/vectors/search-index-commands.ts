/** Atlas's commands for search indexes, of which only the type `vectorSearch` can be searched here. */
import { createHash } from 'node:crypto';
import { type Doc, doc, isIdentical, MongoError, toNumber } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import { type Index, isSearchIndex, parseIndex, withIndex } from '../catalog/index-definition.ts';
import { atlasDefinitionOf, isTextDefinition } from '../catalog/vector-definition.ts';
import { Fields } from '../fields.ts';
import type { Commands, Operation } from '../operation.ts';
import { forgetUses } from '../query/index-usage.ts';
import { checkStoredSearchKeys } from '../write/search-indexes.ts';

const typeOf = (definition: Doc): string => (isTextDefinition(definition) ? 'search' : 'vectorSearch');

/** How often `updateSearchIndex` has changed it. */
const versionOf = ({ spec }: Index): number => toNumber(spec.get('latestVersion') ?? 0);

function searchIndexOf(
  { services }: Operation,
  name: string,
  options: Fields,
  latestVersion?: number,
): Index {
  const definition = options.document('definition') ?? options.missing('definition');
  const type = options.choice('type', ['search', 'vectorSearch']) ?? typeOf(definition);
  if (type !== typeOf(definition))
    throw new MongoError('BadValue', `The definition does not fit a search index of the type '${type}'`);
  if (type === 'search')
    services.warn?.(`the search index ${JSON.stringify(name)} has no effect: text $search is not supported`);
  // An index needs a key, even if it indexes no vector.
  const { vectors } = atlasDefinitionOf(definition);
  const fields = vectors.length === 0 ? ['_id'] : vectors.map(({ field }) => field);
  const key = new Map(fields.map((field) => [field, 'vectorSearch']));
  return parseIndex(doc({ key, name, definition, latestVersion }));
}

function idOf({ record }: Collection, { name }: Index): string {
  return createHash('sha256').update(`${record.rid} ${name}`).digest('hex').slice(0, 24);
}

/** The search indexes that have the `name` and `id` of `options`, as far as it gives them. */
function selected(collection: Collection, options: Fields): Index[] {
  const [name, id] = [options.string('name'), options.string('id')];
  return collection.indexes
    .filter(isSearchIndex)
    .filter((index) => (name ?? index.name) === index.name && (!id || id === idOf(collection, index)));
}

function named(collection: Collection, operation: Operation): Index {
  const given = operation.string('name') ?? operation.string('id') ?? operation.missing('name');
  const [index] = selected(collection, operation);
  if (index === undefined) throw new MongoError('IndexNotFound', `Search index ${given} was not found`);
  return index;
}

function withSearchIndex(indexes: readonly Index[], added: Index): readonly Index[] {
  const present = indexes.find(({ name }) => name === added.name);
  if (present === undefined) return withIndex(indexes, added);
  if (isIdentical(present.spec.get('definition') ?? null, added.spec.get('definition') ?? null))
    return indexes;
  throw new MongoError('IndexAlreadyExists', `An index named "${added.name}" is already defined`);
}

async function createSearchIndexes(operation: Operation): Promise<Doc> {
  const { namespace, services } = operation;
  const added = (operation.documents('indexes') ?? operation.missing('indexes')).map((given) => {
    const options = new Fields('createSearchIndexes.indexes', given).allow(['name', 'type', 'definition']);
    return searchIndexOf(operation, options.string('name') ?? 'default', options);
  });
  const collection = services.catalog.require(namespace);
  await checkStoredSearchKeys(operation, collection, added);
  await services.catalog.alter(namespace, ({ indexes }) => ({
    indexes: added.reduce(withSearchIndex, indexes),
  }));
  return doc({
    indexesCreated: added.map((index) => doc({ id: idOf(collection, index), name: index.name })),
  });
}

async function updateSearchIndex(operation: Operation): Promise<Doc> {
  const { namespace, services } = operation;
  const collection = services.catalog.require(namespace);
  const present = named(collection, operation);
  const changed = searchIndexOf(operation, present.name, operation, versionOf(present) + 1);
  await checkStoredSearchKeys(operation, collection, [changed]);
  await services.catalog.alter(namespace, (current) => ({
    indexes: current.indexes.with(current.indexes.indexOf(named(current, operation)), changed),
  }));
  return doc();
}

async function dropSearchIndex(operation: Operation): Promise<Doc> {
  const { namespace, services } = operation;
  await services.catalog.alter(namespace, (current) => ({
    indexes: current.indexes.toSpliced(current.indexes.indexOf(named(current, operation)), 1),
  }));
  forgetUses(services);
  return doc();
}

/** The results of `$listSearchIndexes`. While an index is being built, searches read the documents. */
export async function listSearchIndexes(operation: Operation, options: Fields): Promise<Doc[]> {
  const { catalog, engine } = operation.services;
  options.allow(['name', 'id']);
  const collection = catalog.find(operation.namespace);
  if (collection === undefined) return [];
  const { indexPercent } = await engine.resources.usage(collection.path);
  return selected(collection, options).map((index) => {
    const definition = index.spec.get('definition') as Doc;
    return doc({
      id: idOf(collection, index),
      name: index.name,
      type: typeOf(definition),
      status: indexPercent < 100 ? 'BUILDING' : 'READY',
      queryable: !isTextDefinition(definition),
      latestVersion: versionOf(index),
      latestDefinition: definition,
    });
  });
}

export const SEARCH_INDEX_COMMANDS: Commands = {
  createSearchIndexes: { access: 'write', fields: ['indexes'], run: createSearchIndexes },
  updateSearchIndex: {
    access: 'write',
    fields: ['name', 'id', 'type', 'definition'],
    run: updateSearchIndex,
  },
  dropSearchIndex: { access: 'write', fields: ['name', 'id'], run: dropSearchIndex },
};
