/** What a bearer token may do. Role assignments see a table as a container of the tables' database. */
import { DATA_ACTIONS, type Security, scopeCovers, scopesAllowing } from '../../account/index.ts';
import { TABLE_LAYOUT } from '../protocol/index.ts';
import { TableError } from './errors.ts';

export type Action = 'readMetadata' | 'read' | 'query' | 'create' | 'replace' | 'upsert' | 'delete';

export interface Roles {
  readonly security: Security;
  /** The token's principal, then its groups. */
  readonly principals: readonly string[];
}

/** `table` is empty for the list of tables. */
export function authorizeByRole({ security, principals }: Roles, action: Action, table: string): void {
  const scope = `/dbs/${TABLE_LAYOUT.database}${table === '' ? '' : `/colls/${table}`}`;
  for (const api of ['table', 'sql'] as const) {
    const granted = scopesAllowing(security, principals, DATA_ACTIONS[action], api);
    if (granted.some((outer) => scopeCovers(outer, scope))) return;
  }
  throw new TableError(
    'AuthorizationPermissionMismatch',
    `Principal [${principals[0]}] does not have required RBAC permissions to perform action ` +
      `[${DATA_ACTIONS[action]}] on resource [${scope}].`,
  );
}
