/** What an authenticated request may do. */
import { EDM } from './edm.ts';
import type { EntityKey } from './entity.ts';
import { TableError } from './errors.ts';
import { ALWAYS, type Condition, matches } from './filter.ts';
import { type Action, authorizeByRole, type Roles } from './roles.ts';

export interface Grant {
  /** SAS letters: read, add, update, delete, list, create, write. */
  readonly permissions: string;
  /** SAS letters: service, container (a table), object (an entity). */
  readonly resourceTypes: string;
  /** The only accessible table, in lower case. */
  readonly table?: string;
  /** The accessible keys. */
  readonly range: Condition;
  /** Of a bearer token. */
  readonly roles?: Roles;
}

/** The SAS letters that an operation on entities needs, all of them. */
const PERMISSIONS = { read: 'r', query: 'r', create: 'a', replace: 'u', upsert: 'ua', delete: 'd' } as const;

export const FULL_ACCESS: Grant = { permissions: 'raudlcw', resourceTypes: 'sco', range: ALWAYS };

export function readOnly(grant: Grant): Grant {
  return { ...grant, permissions: grant.permissions.replace(/[^rl]/g, '') };
}

/** Requires any one of `resourceTypes` and any one of `permissions`. */
function authorize(grant: Grant, resourceTypes: string, permissions: string): void {
  if (![...resourceTypes].some((letter) => grant.resourceTypes.includes(letter)))
    throw new TableError('AuthorizationResourceTypeMismatch');
  if (![...permissions].some((letter) => grant.permissions.includes(letter)))
    throw new TableError('AuthorizationPermissionMismatch');
}

/** `table` is empty for the list of tables. */
export function authorizeListing(grant: Grant, table: string): void {
  authorize(grant, 'sc', 'l');
  if (grant.roles) authorizeByRole(grant.roles, 'readMetadata', table);
}

/** For creating or deleting a table. Requires any one of `permissions`. */
export function authorizeDefinition(grant: Grant, permissions: string): void {
  authorize(grant, 'c', permissions);
  if (grant.roles)
    throw new TableError(
      'AuthorizationPermissionMismatch',
      'Data-plane roles cannot authorize this request: use the resource-provider API or an account key.',
    );
}

/** A query has no `key`, and must apply `grant.range` itself. */
export function authorizeEntities(
  grant: Grant,
  action: Exclude<Action, 'readMetadata'>,
  table: string,
  key?: EntityKey,
): void {
  if (grant === FULL_ACCESS) return;
  if (grant.roles) authorizeByRole(grant.roles, action, table);
  if (grant.table !== undefined && grant.table !== table.toLowerCase())
    throw new TableError('AuthorizationFailure');
  for (const permission of PERMISSIONS[action]) authorize(grant, 'o', permission);
  if (key === undefined) return;
  const get = (name: string) => ({ $t: EDM.String, $v: name === 'RowKey' ? key.rowKey : key.partitionKey });
  if (!matches(grant.range, { get })) throw new TableError('AuthorizationFailure');
}
