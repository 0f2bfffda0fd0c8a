/** `renameCollection`, and the commands that copy a collection into a capped one. */

import { type Doc, doc, MongoError } from '../bson/index.ts';
import { ID_INDEX } from '../catalog/index-definition.ts';
import { type Namespace, nameOf, namespaceOf, parseNamespace } from '../catalog/namespace.ts';
import type { Commands, Operation } from '../operation.ts';
import { moveCollection } from './move-collection.ts';
import { requireAdmin } from './operations.ts';

async function renameCollection(operation: Operation): Promise<Doc> {
  const { catalog } = operation.services;
  requireAdmin(operation);
  const from = parseNamespace(operation.string('renameCollection') ?? operation.missing('renameCollection'));
  const to = parseNamespace(operation.string('to') ?? operation.missing('to'));
  const dropsTarget = operation.flag('dropTarget');
  // No collection is temporary, so `stayTemp` has nothing to keep.
  operation.flag('stayTemp');
  if (nameOf(from) === nameOf(to))
    throw new MongoError('IllegalOperation', "Can't rename a collection to itself");
  const source = catalog.find(from);
  if (source === undefined)
    throw new MongoError('NamespaceNotFound', `Source collection ${nameOf(from)} does not exist`);
  if (source.timeSeries !== undefined)
    throw new MongoError('CommandNotSupportedOnView', `cannot rename time series: ${nameOf(from)}`);
  if (catalog.findAny(to)?.timeSeries !== undefined)
    throw new MongoError('NamespaceExists', `a time series already exists with that name: ${nameOf(to)}`);
  if (from.database === to.database) await catalog.rename(source, to.container, { dropsTarget });
  else if (source.shardKey === undefined) await moveCollection(operation, source, { to, dropsTarget });
  else throw new MongoError('CommandFailed', 'A sharded collection can be renamed only within its database');
  return doc({});
}

/** As in MongoDB, the capped collection has the newest documents that fit, and only the `_id` index. */
async function copyAsCapped(operation: Operation, to: Namespace, keepsSource: boolean): Promise<Doc> {
  const { namespace, services } = operation;
  const size = operation.count('size');
  if (!size) throw new MongoError('InvalidOptions', `${operation.name} needs a size above 0`);
  const source = services.catalog.require(namespace);
  if (
    source.shardKey !== undefined ||
    source.timeSeries !== undefined ||
    source.options.has('clusteredIndex')
  )
    throw new MongoError(
      'IllegalOperation',
      'A sharded, time series or clustered collection cannot be capped',
    );
  const options = new Map([...doc({ capped: true }), ...source.options, ...doc({ size })]);
  await moveCollection(operation, source, { to, keepsSource, changed: { options, indexes: [ID_INDEX] } });
  await services.capped.trim(services, services.catalog.require(to));
  return doc({});
}

function cloneCollectionAsCapped(operation: Operation): Promise<Doc> {
  operation.string(operation.name);
  const name = operation.string('toCollection') ?? operation.missing('toCollection');
  return copyAsCapped(operation, namespaceOf(operation.database, name), true);
}

export const RENAME_COMMANDS: Commands = {
  renameCollection: { access: 'write', fields: ['to', 'dropTarget', 'stayTemp'], run: renameCollection },
  convertToCapped: {
    access: 'write',
    // As in MongoDB, `max` sets no limit here.
    fields: ['size', 'max'],
    run: (operation) => copyAsCapped(operation, operation.namespace, false),
  },
  cloneCollectionAsCapped: {
    access: 'write',
    fields: ['toCollection', 'size'],
    run: cloneCollectionAsCapped,
  },
};
