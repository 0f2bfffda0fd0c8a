/** `renameCollection`. */
import { type Doc, doc, MongoError } from '../bson/index.ts';
import { nameOf, parseNamespace } from '../catalog/namespace.ts';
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
  else await moveCollection(operation, source, to, dropsTarget);
  return doc({});
}

export const RENAME_COMMANDS: Commands = {
  renameCollection: { access: 'write', fields: ['to', 'dropTarget', 'stayTemp'], run: renameCollection },
};
