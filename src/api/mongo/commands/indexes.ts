/** Creating, changing, listing and dropping indexes. */
import { type Doc, doc, fail, keyOf, MongoError, show, type Value } from '../bson/index.ts';
import { DEFAULT_SCHEMA, type Namespace } from '../catalog/collection.ts';
import { awaitBuild, commitQuorumOf } from '../catalog/index-builds.ts';
import {
  checkIdIndex,
  checkNewIndex,
  findIndex,
  ID_INDEX,
  type Index,
  isOnId,
  isSearchIndex,
  parseIndex,
  withIndex,
  withKnownOptions,
} from '../catalog/index-definition.ts';
import { hasIndex, listedIndexes } from '../catalog/option-indexes.ts';
import type { Fields } from '../fields.ts';
import type { Commands, Operation } from '../operation.ts';
import { forgetUses } from '../query/index-usage.ts';
import { sourceOf } from '../session/cursors.ts';
import { asDuplicateKey } from '../write/duplicate-key.ts';
import { checkStoredSearchKeys } from '../write/search-indexes.ts';

/**
 * Adds indexes to the collection, and waits for the build in `regionCount` regions. If `base` is given, it
 * replaces the existing indexes.
 */
export async function buildIndexes(
  operation: Operation,
  path: Namespace,
  added: Index[],
  { base, regionCount = 1 }: { readonly base?: readonly Index[]; readonly regionCount?: number },
): Promise<void> {
  const { catalog } = operation.services;
  try {
    await catalog.alter(path, ({ indexes, options }) => ({
      indexes: added.reduce(
        (all, one) => (hasIndex(all, one, options) ? all : withIndex(all, one)),
        base ?? indexes,
      ),
    }));
  } catch (error) {
    throw asDuplicateKey(error, { path, indexes: added });
  }
  await awaitBuild(operation, path, regionCount);
}

function requestedIndex(operation: Operation, given: Doc): Index {
  if (keyOf(given.get('key') ?? null) === keyOf(ID_INDEX.key)) checkIdIndex(given);
  const index = parseIndex(operation.flag('ignoreUnknownIndexOptions') ? withKnownOptions(given) : given);
  checkNewIndex(index);
  if (isSearchIndex(index))
    throw new MongoError('CannotCreateIndex', 'Use createSearchIndexes for this index');
  return index;
}

async function createIndexes(operation: Operation): Promise<Doc> {
  const regionCount = commitQuorumOf(operation);
  const {
    namespace,
    services: { catalog },
  } = operation;
  const added = (operation.documents('indexes') ?? operation.missing('indexes')).map((given) =>
    requestedIndex(operation, given),
  );
  if (added.length === 0) throw new MongoError('BadValue', 'Must specify at least one index to create');
  const before = catalog.find(namespace);
  if (before !== undefined) await checkStoredSearchKeys(operation, before, added);
  await catalog.ensure(namespace, {
    ...DEFAULT_SCHEMA,
    indexes: added.reduce(withIndex, DEFAULT_SCHEMA.indexes),
  });
  try {
    await buildIndexes(operation, namespace, added, { regionCount });
  } catch (error) {
    // After `killOp`, remove the new indexes, which also stops their build.
    const isNew = ({ name }: Index) =>
      findIndex(added, name) && !findIndex(before?.indexes ?? [ID_INDEX], name);
    if (operation.interruption.isRequested)
      await catalog.alter(namespace, ({ indexes }) => ({ indexes: indexes.filter((one) => !isNew(one)) }));
    throw error;
  }
  const existing = added.filter((one) => isOnId(one) || findIndex(before?.indexes ?? [], one.name)).length;
  const isIdle = existing === added.length;
  return doc({
    numIndexesBefore: before?.indexes.length ?? 1,
    numIndexesAfter: catalog.require(namespace).indexes.length,
    createdCollectionAutomatically: isIdle && before ? undefined : before === undefined,
    commitQuorum: operation.value('commitQuorum') ?? undefined,
    note: isIdle ? 'all indexes already exist' : existing ? 'index already exists' : undefined,
  });
}

function secondaryIndex(indexes: readonly Index[], nameOrKey: Value): Index {
  const index = findIndex(indexes, nameOrKey);
  if (index === undefined || isSearchIndex(index))
    throw new MongoError('IndexNotFound', `index not found with name or key ${show(nameOrKey)}`);
  if (index.name === ID_INDEX.name)
    throw new MongoError('InvalidOptions', 'cannot drop or change the _id index');
  return index;
}

/** `prepareUnique` refuses new duplicates, and `unique` then needs the old ones to be gone. */
function uniquenessOf({ spec }: Index, change: Fields): { unique?: true; prepareUnique?: boolean } {
  if (spec.has('unique')) return {};
  if (!change.flag('unique'))
    return change.body.has('prepareUnique') ? { prepareUnique: change.flag('prepareUnique') } : {};
  if (spec.has('prepareUnique')) return { unique: true, prepareUnique: false };
  throw new MongoError(
    'InvalidOptions',
    "Cannot make index unique with 'prepareUnique=false'. Run collMod to set it first.",
  );
}

/** Applies the `index` field of `collMod`. `reply` names the settings before and after. */
export function withChangedIndex(
  indexes: readonly Index[],
  change: Fields,
): { indexes: Index[]; reply: Doc } {
  change.allow(['name', 'keyPattern', 'expireAfterSeconds', 'hidden', 'unique', 'prepareUnique']);
  const named = change.value('name') ?? change.value('keyPattern') ?? change.missing('name');
  if (change.body.has('hidden') && findIndex(indexes, named)?.name === ID_INDEX.name)
    throw new MongoError('BadValue', "can't hide the _id index");
  const index = secondaryIndex(indexes, named);
  change.count('expireAfterSeconds');
  const settings = doc({
    expireAfterSeconds: change.value('expireAfterSeconds'),
    hidden: change.value('hidden'),
    ...uniquenessOf(index, change),
  });
  const changed = parseIndex(new Map([...index.spec, ...settings]));
  const secondsOf = ({ expireAfterSeconds }: Index) =>
    expireAfterSeconds === undefined || !settings.has('expireAfterSeconds')
      ? undefined
      : BigInt(expireAfterSeconds);
  const reply = doc({
    expireAfterSeconds_old: secondsOf(index),
    expireAfterSeconds_new: secondsOf(changed),
    ...(changed.isHidden !== index.isHidden && { hidden_old: index.isHidden, hidden_new: changed.isHidden }),
    ...(changed.spec.has('unique')
      ? { unique_new: !index.spec.has('unique') || undefined }
      : changed.isPrepared !== index.isPrepared && {
          prepareUnique_old: index.isPrepared,
          prepareUnique_new: changed.isPrepared,
        }),
  });
  return { indexes: indexes.with(indexes.indexOf(index), changed), reply };
}

async function dropIndexes(operation: Operation): Promise<Doc> {
  const {
    namespace,
    services: { catalog },
  } = operation;
  const named = operation.value('index') ?? operation.missing('index');
  const nIndexesWas = catalog.require(namespace).indexes.length;
  await catalog.alter(namespace, ({ indexes }) => {
    if (named === '*') return { indexes: [ID_INDEX, ...indexes.filter(isSearchIndex)] };
    const dropped = (Array.isArray(named) ? named : [named]).map((one) => secondaryIndex(indexes, one));
    return { indexes: indexes.filter((index) => !dropped.includes(index)) };
  });
  forgetUses(operation.services);
  return doc({ nIndexesWas });
}

function listIndexes(operation: Operation): Promise<Doc> {
  const { catalog, cursors } = operation.services;
  const collection = catalog.require(operation.namespace);
  // An index that is being built is listed as a finished one, so it has no build to name.
  const isWrapped = operation.flag('includeIndexBuildInfo');
  if (operation.flag('includeBuildUUIDs') && isWrapped)
    fail('InvalidOptions', 'The includeBuildUUIDs flag and includeIndexBuildInfo flag cannot both be set');
  const specs = listedIndexes(collection).map((spec) => (isWrapped ? doc({ spec }) : spec));
  return cursors.open(operation, collection.name, sourceOf([specs]));
}

export const INDEX_COMMANDS: Commands = {
  createIndexes: {
    access: 'write',
    fields: ['indexes', 'commitQuorum', 'ignoreUnknownIndexOptions'],
    run: createIndexes,
  },
  dropIndexes: { access: 'write', fields: ['index'], run: dropIndexes },
  listIndexes: {
    access: 'read',
    fields: ['cursor', 'includeBuildUUIDs', 'includeIndexBuildInfo'],
    run: listIndexes,
  },
};
