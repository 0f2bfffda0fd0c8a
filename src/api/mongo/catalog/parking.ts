/**
 * Lets a copy take a collection's place, as for a rename to another database. Meanwhile the collection is
 * briefly *parked* under another name, which stops its writes. The parked name tells which copy that is. One
 * atomic step renames the copy and drops the parked collection. So a parked collection without its copy was
 * left by a failure, and belongs back under its own name (`home`).
 */
import type { Collection, Namespace } from './collection.ts';
import { historyOf } from './definition-history.ts';
import { containerIdOf } from './namespace.ts';

const PARKED = /^tmp([\da-f-]{36})\.renameCollection$/;
const COPY_PREFIX = 'tmp.agg_out.';

export interface Parked {
  readonly collection: Collection;
  readonly home: Namespace;
  /** The name of the copy, which may be in any database. */
  readonly copyName: string;
}

export const copyNameOf = (uuid: string): string => COPY_PREFIX + uuid;
export const parkedNameFor = ({ container }: Namespace): string =>
  `tmp${container.slice(COPY_PREFIX.length)}.renameCollection`;

export function asParked(collection: Collection): Parked | undefined {
  const [, uuid] = PARKED.exec(collection.path.container) ?? [];
  const name = uuid && historyOf(collection).findLast(({ from }) => from !== undefined)?.from;
  if (!uuid || !name) return undefined;
  const home = { database: collection.path.database, container: containerIdOf(name) };
  return { collection, home, copyName: copyNameOf(uuid) };
}
