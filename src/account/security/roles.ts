/** Data-plane roles: which principal may do what, and where. */
import type { RoleDefinition, RoleSet, Security } from './security.ts';

const ROOT = 'Microsoft.DocumentDB/databaseAccounts';
const DATABASES = `${ROOT}/sqlDatabases`;
const CONTAINERS = `${DATABASES}/containers`;
const GUID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i;

/** The APIs that take bearer tokens. Each has roles of its own. */
export type RoleApi = 'sql' | 'table';

/** As the NoSQL API names them. */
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

/** Azure's roles may name these too. They allow nothing here, where no role changes a definition. */
const IDLE_ACTIONS = [
  ...['*', 'write', 'delete', 'containers/write', 'containers/delete'].map((end) => `${DATABASES}/${end}`),
  ...['*', 'read', 'write'].map((end) => `${ROOT}/throughputSettings/${end}`),
];

/** An action of the NoSQL API, as `api` names it. */
function actionIn(api: RoleApi, action: string): string {
  return api === 'sql'
    ? action
    : action.replace('/sqlDatabases/', '/tables/').replace('/items/', '/entities/');
}

/** The actions that a role of the API may name. */
export function actionsOf(api: RoleApi): string[] {
  return [...Object.values(DATA_ACTIONS), ...IDLE_ACTIONS].map((action) => actionIn(api, action));
}

const SQL_ROLES: readonly RoleDefinition[] = [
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

export const BUILT_IN_ROLES: Readonly<Record<RoleApi, readonly RoleDefinition[]>> = {
  sql: SQL_ROLES,
  table: SQL_ROLES.map((role) => ({
    ...role,
    dataActions: role.dataActions.map((action) => actionIn('table', action)),
  })),
};

/** The API's custom roles and its assignments. */
export function roleSetOf(security: Security, api: RoleApi): RoleSet {
  const { roles = [], assignments = [] } = (api === 'sql' ? security : security.table) ?? {};
  return { roles, assignments };
}

export function scopeCovers(outer: string, inner: string): boolean {
  return `${inner}/`.startsWith(`${outer}/`);
}

/**
 * The scopes in which the API's roles let any of the principals perform one of the `DATA_ACTIONS`. A wildcard
 * spans one level.
 */
export function scopesAllowing(
  security: Security,
  principals: readonly string[],
  sqlAction: string,
  api: RoleApi = 'sql',
): string[] {
  const { roles, assignments } = roleSetOf(security, api);
  const action = actionIn(api, sqlAction);
  const wildcard = action.replace(/[^/]+$/, '*');
  const roleIds = [...BUILT_IN_ROLES[api], ...roles]
    .filter(({ dataActions }) => dataActions.includes(action) || dataActions.includes(wildcard))
    .map(({ id }) => id);
  const own = new Set(principals.map(comparable));
  return assignments
    .filter(({ principalId, roleId }) => roleIds.includes(roleId) && own.has(comparable(principalId)))
    .map(({ scope }) => scope);
}

/** Letter case means nothing in a GUID, but tells other subjects apart. */
function comparable(principal: string): string {
  return GUID.test(principal) ? principal.toLowerCase() : principal;
}
