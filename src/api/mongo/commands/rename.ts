/** `renameCollection`. */
import { type Doc, doc, MongoError, unsupported } from '../bson/index.ts';
import { nameOf, parseNamespace } from '../catalog/namespace.ts';
import type { Commands, Operation } from '../operation.ts';

async function renameCollection(operation: Operation): Promise<Doc> {
  const { catalog } = operation.services;
  if (operation.database !== 'admin')
    throw new MongoError('Unauthorized', 'renameCollection may only be run against the admin database.');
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
  if (from.database !== to.database) throw unsupported('A rename across databases');
  await catalog.rename(source, to.container, { dropsTarget });
  return doc({});
}

export const RENAME_COMMANDS: Commands = {
  renameCollection: { access: 'write', fields: ['to', 'dropTarget', 'stayTemp'], run: renameCollection },
};
