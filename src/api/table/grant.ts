/** What an authenticated request may do. */
import { EDM } from './edm.ts';
import type { EntityKey } from './entity.ts';
import { TableError } from './errors.ts';
import { ALWAYS, type Condition, matches } from './filter.ts';

export interface Grant {
  /** SAS letters: read, add, update, delete, list, create, write. */
  readonly permissions: string;
  /** SAS letters: service, container (a table), object (an entity). */
  readonly resourceTypes: string;
  /** The only accessible table, in lower case. */
  readonly table?: string;
  /** The accessible keys. */
  readonly range: Condition;
}

export const FULL_ACCESS: Grant = { permissions: 'raudlcw', resourceTypes: 'sco', range: ALWAYS };

export function readOnly(grant: Grant): Grant {
  return { ...grant, permissions: grant.permissions.replace(/[^rl]/g, '') };
}

/** Requires any one of `resourceTypes` and any one of `permissions`. */
export function authorize(grant: Grant, resourceTypes: string, permissions: string): void {
  if (![...resourceTypes].some((letter) => grant.resourceTypes.includes(letter)))
    throw new TableError('AuthorizationResourceTypeMismatch');
  if (![...permissions].some((letter) => grant.permissions.includes(letter)))
    throw new TableError('AuthorizationPermissionMismatch');
}

/** Requires all of `permissions`. A query has no `key`, and must apply `grant.range` itself. */
export function authorizeEntities(grant: Grant, permissions: string, table: string, key?: EntityKey): void {
  if (grant === FULL_ACCESS) return;
  if (grant.table !== undefined && grant.table !== table.toLowerCase())
    throw new TableError('AuthorizationFailure');
  for (const permission of permissions) authorize(grant, 'o', permission);
  if (key === undefined) return;
  const get = (name: string) => ({ $t: EDM.String, $v: name === 'RowKey' ? key.rowKey : key.partitionKey });
  if (!matches(grant.range, { get })) throw new TableError('AuthorizationFailure');
}
