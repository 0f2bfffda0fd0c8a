/** The container of a command, before the command is checked. A malformed command has none. */
import type { ContainerPath } from '../../../engine/index.ts';
import { type Doc, firstName, isDoc, type MaybeValue } from '../bson/index.ts';
import { containerIdOf } from './namespace.ts';

const WRITES = new Set(['insert', 'update', 'delete', 'findAndModify', 'findandmodify']);

/** That of the collection in the command's first field. */
export function namedPath(command: Doc): ContainerPath | undefined {
  return pathOf(command.get('$db'), command.get(firstName(command) ?? ''));
}

/** Where a transaction begins. A statement that names no collection stands for its database. */
export function firstPath(command: Doc): ContainerPath | undefined {
  return namedPath(command) ?? pathOf(command.get('$db'), '$cmd');
}

/** That of the collection whose documents the command writes, if it does. */
export function writtenPath(command: Doc): ContainerPath | undefined {
  const name = firstName(command) ?? '';
  if (WRITES.has(name)) return namedPath(command);
  const pipeline = name === 'aggregate' ? command.get('pipeline') : undefined;
  const last = Array.isArray(pipeline) ? pipeline.at(-1) : undefined;
  if (!isDoc(last)) return undefined;
  const merge = last.get('$merge');
  const target = last.get('$out') ?? (isDoc(merge) ? merge.get('into') : merge);
  return isDoc(target)
    ? pathOf(target.get('db') ?? command.get('$db'), target.get('coll'))
    : pathOf(command.get('$db'), target);
}

/** For a command that writes: whether it may change more than one document. */
export function mayWriteMany(command: Doc): boolean {
  const statements = command.get('updates') ?? command.get('deletes') ?? command.get('documents');
  if (!Array.isArray(statements)) return command.has('pipeline');
  const [first] = statements;
  if (statements.length > 1 || command.has('documents') || !isDoc(first)) return statements.length > 1;
  return first.get('multi') === true || first.get('limit') === 0;
}

function pathOf(database: MaybeValue, collection: MaybeValue): ContainerPath | undefined {
  if (typeof database !== 'string' || typeof collection !== 'string') return undefined;
  return { database, container: containerIdOf(collection) };
}
