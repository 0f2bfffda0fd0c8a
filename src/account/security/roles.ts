/** Data-plane roles: which principal may do what, and where. */
import type { RoleDefinition, Security } from './security.ts';

const ROOT = 'Microsoft.DocumentDB/databaseAccounts';
const CONTAINERS = `${ROOT}/sqlDatabases/containers`;

export const DATA_ACTIONS = {
  readMetadata: `${ROOT}/readMetadata`,
  create: `${CONTAINERS}/items/create`,
  read: `${CONTAINERS}/items/read`,
  replace: `${CONTAINERS}/items/replace`,
  upsert: `${CONTAINERS}/items/upsert`,
  delete: `${CONTAINERS}/items/delete`,
  query: `${CONTAINERS}/executeQuery`,
  changeFeed: `${CONTAINERS}/readChangeFeed`,
  execute: `${CONTAINERS}/executeStoredProcedure`,
  conflicts: `${CONTAINERS}/manageConflicts`,
  allOnContainers: `${CONTAINERS}/*`,
  allOnItems: `${CONTAINERS}/items/*`,
} as const;

export const BUILT_IN_ROLES: readonly RoleDefinition[] = [
  {
    id: '00000000-0000-0000-0000-000000000001',
    roleName: 'Cosmos DB Built-in Data Reader',
    assignableScopes: [''],
    dataActions: [DATA_ACTIONS.readMetadata, DATA_ACTIONS.read, DATA_ACTIONS.query, DATA_ACTIONS.changeFeed],
  },
  {
    id: '00000000-0000-0000-0000-000000000002',
    roleName: 'Cosmos DB Built-in Data Contributor',
    assignableScopes: [''],
    dataActions: [DATA_ACTIONS.readMetadata, DATA_ACTIONS.allOnContainers, DATA_ACTIONS.allOnItems],
  },
];

export function rolesOf(security: Security): RoleDefinition[] {
  return [...BUILT_IN_ROLES, ...security.roles];
}

export function scopeCovers(outer: string, inner: string): boolean {
  return `${inner}/`.startsWith(`${outer}/`);
}

/** The scopes in which any of the principals may perform the action. A wildcard spans one level. */
export function scopesAllowing(security: Security, principals: readonly string[], action: string): string[] {
  const wildcard = action.replace(/[^/]+$/, '*');
  const roleIds = rolesOf(security)
    .filter(({ dataActions }) => dataActions.includes(action) || dataActions.includes(wildcard))
    .map(({ id }) => id);
  return security.assignments
    .filter(({ principalId, roleId }) => principals.includes(principalId) && roleIds.includes(roleId))
    .map(({ scope }) => scope);
}
