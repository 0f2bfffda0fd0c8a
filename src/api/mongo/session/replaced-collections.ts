/** A snapshot keeps earlier versions of documents, but not the collections that are dropped or renamed. */
import type { AccountState, ContainerRecord } from '../../../account/index.ts';
import { MongoError } from '../bson/index.ts';
import { containerIdOf, type Namespace, nameOf, namespaceOf } from '../catalog/namespace.ts';
import type { Operation } from '../operation.ts';
import { sourcesOf } from '../views/resolve-view.ts';

/**
 * Throws if the command reads a name that refers to a different collection now than in the account state
 * `start`.
 */
export function requireSameCollections(operation: Operation, start: AccountState): void {
  const { services, database } = operation;
  if (services.engine.account === start) return;
  const name = operation.value(operation.name);
  const own = typeof name === 'string' ? [namespaceOf(database, name)] : [];
  const due = [...own, ...sourcesOf(operation.value('pipeline'), database)];
  const seen = new Set<string>();
  for (const path of due) {
    if (seen.has(nameOf(path))) continue;
    seen.add(nameOf(path));
    const present = services.catalog.findAny(path);
    const [before, now] = [ridIn(start, path), present?.record.rid];
    const isNew = before === undefined && (now === undefined || !isSettled(start.containers[now]));
    if (before !== now && !isNew)
      throw new MongoError(
        'SnapshotUnavailable',
        `${nameOf(path)} was dropped or renamed after the snapshot`,
      );
    if (present?.view !== undefined)
      due.push(
        { ...path, container: present.view.viewOn },
        ...sourcesOf(present.view.pipeline, path.database),
      );
  }
}

function ridIn(
  { containers, databases }: AccountState,
  { database, container }: Namespace,
): string | undefined {
  const id = containerIdOf(container);
  return Object.values(containers).find(
    (record) =>
      record.definition.id === id && isSettled(record) && databases[record.databaseRid]?.id === database,
  )?.rid;
}

/** Whether the container is a collection, and not a provisional one. */
function isSettled(record: ContainerRecord | undefined): boolean {
  const model = record?.definition.model;
  return model?.api === 'mongo' && model.schema?.creation === undefined;
}
