import type { ContainerPath } from '../../../engine/index.ts';
import type { Doc } from '../bson/index.ts';
import type { Catalog } from '../catalog/catalog.ts';
import { containerIdOf } from '../catalog/namespace.ts';
import { namedPath, writtenPath } from '../catalog/written-path.ts';
import { sourcesOf } from '../views/resolve-view.ts';

/** The existing collections that a command may read, also through joins and views. */
export function readPaths(catalog: Catalog, command: Doc): ContainerPath[] {
  const joined = sourcesOf(command.get('pipeline'), String(command.get('$db')));
  const left = [namedPath(command), writtenPath(command), ...joined];
  const found = new Map<string, ContainerPath>();
  while (left.length > 0) {
    const next = left.pop();
    const collection = next && catalog.findAny({ ...next, container: containerIdOf(next.container) });
    if (collection === undefined || found.has(collection.record.rid)) continue;
    const { record, path, view } = collection;
    found.set(record.rid, path);
    if (view) left.push({ ...path, container: view.viewOn }, ...sourcesOf(view.pipeline, path.database));
  }
  return [...found.values()];
}
