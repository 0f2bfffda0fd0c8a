/** Data-plane role definitions and assignments. */
import { isDeepStrictEqual } from 'node:util';
import {
  BUILT_IN_ROLES,
  DATA_ACTIONS,
  type RoleAssignment,
  type RoleDefinition,
  rolesOf,
  type Security,
  scopeCovers,
  securityOf,
} from '../../../account/index.ts';
import type { JsonObject } from '../../../base/index.ts';
import { badRequest, found } from '../http/errors.ts';
import { empty, list, ok } from '../http/exchange.ts';
import { object, objects, required, text, texts } from '../http/fields.ts';
import { ACCOUNT, sameName } from '../http/paths.ts';
import type { Call, Route } from '../http/route.ts';

const ROLES_MAX = 100;
const ASSIGNMENTS_MAX = 2000;

/**
 * Describes role definitions or role assignments, which share their routes. `account` is the account's
 * resource id.
 */
interface Collection<T> {
  readonly segment: string;
  readonly field: 'roles' | 'assignments';
  all(security: Security): readonly T[];
  read(id: string, properties: JsonObject, account: string): T;
  show(entry: T, account: string): JsonObject;
}

const DEFINITIONS: Collection<RoleDefinition> = {
  segment: 'sqlRoleDefinitions',
  field: 'roles',
  all: rolesOf,
  read: (id, properties, account) => ({
    id,
    roleName: required(text, properties, 'roleName'),
    assignableScopes: required(texts, properties, 'assignableScopes').map((scope) =>
      readScope(scope, account),
    ),
    ...grouped(required(objects, properties, 'permissions').map(readActions)),
  }),
  show: (role, account) => ({
    roleName: role.roleName,
    type: BUILT_IN_ROLES.includes(role) ? 'BuiltInRole' : 'CustomRole',
    assignableScopes: role.assignableScopes.map((scope) => account + scope),
    permissions: (role.permissions ?? [role.dataActions]).map((actions) => ({
      dataActions: [...actions],
      notDataActions: [],
    })),
  }),
};

const ASSIGNMENTS: Collection<RoleAssignment> = {
  segment: 'sqlRoleAssignments',
  field: 'assignments',
  all: ({ assignments }) => assignments,
  read: (id, properties, account) => ({
    id,
    roleId: required(text, properties, 'roleDefinitionId').replace(/^.*\//, '').toLowerCase(),
    principalId: required(text, properties, 'principalId'),
    scope: readScope(required(text, properties, 'scope'), account),
  }),
  show: ({ roleId, principalId, scope }, account) => ({
    roleDefinitionId: `${account}/sqlRoleDefinitions/${roleId}`,
    principalId,
    scope: account + scope,
  }),
};

export const ROLE_ROUTES: readonly Route[] = [...routesOf(DEFINITIONS), ...routesOf(ASSIGNMENTS)];

function routesOf<T extends { readonly id: string }>(collection: Collection<T>): Route[] {
  const { segment, field } = collection;
  const path = `${ACCOUNT}/${segment}/{role}`;
  const resources = (call: Call) => {
    const { id, hosted } = call.account();
    return collection.all(securityOf(hosted.directory.state)).map((entry) => ({
      id: `${id}/${segment}/${entry.id}`,
      name: entry.id,
      type: `Microsoft.DocumentDB/databaseAccounts/${segment}`,
      properties: collection.show(entry, id),
    }));
  };
  const read = (call: Call) =>
    ok(
      found(
        resources(call).find(({ name }) => name === idOf(call)),
        call.id,
      ),
    );
  const put = async (call: Call) => {
    const properties = required(object, call.body(), 'properties');
    await replace(call, field, [collection.read(idOf(call), properties, call.account().id)]);
    return read(call);
  };
  return [
    { method: 'GET', path: `${ACCOUNT}/${segment}`, run: (call) => list(resources(call)) },
    { method: 'GET', path, run: read },
    { method: 'PUT', path, right: 'administer', run: put },
    {
      method: 'DELETE',
      path,
      right: 'administer',
      run: (call) => replace(call, field, []).then(() => empty()),
    },
  ];
}

function idOf({ param }: Call): string {
  if (!/^[\w-]{1,64}$/.test(param('role'))) throw badRequest('The id must be a GUID.');
  return param('role').toLowerCase();
}

/** Replaces the entry that the path names with `entries`. An empty list deletes it. */
async function replace(
  call: Call,
  field: 'roles' | 'assignments',
  entries: readonly object[],
): Promise<void> {
  const { record, hosted } = call.account();
  if (field === 'roles' && BUILT_IN_ROLES.some(({ id }) => id === idOf(call)))
    throw badRequest('A built-in role cannot be changed.');
  const old = securityOf(hosted.directory.state);
  if (
    isDeepStrictEqual(
      old[field].filter(({ id }) => id === idOf(call)),
      entries,
    )
  )
    return;
  const security = { [field]: [...old[field].filter(({ id }) => id !== idOf(call)), ...entries] };
  checkRoles({ ...old, ...security });
  // Roles have their own lock, so that access can be revoked during a long operation on the account.
  const release = call.provider.operations.lock([`${record.name}/roles`]);
  await hosted.directory.execute({ kind: 'changeSecurity', security }).finally(release);
}

function checkRoles(security: Security): void {
  if (security.roles.length > ROLES_MAX || security.assignments.length > ASSIGNMENTS_MAX)
    throw badRequest(`An account has at most ${ROLES_MAX} roles and ${ASSIGNMENTS_MAX} assignments.`);
  const roles = new Map(rolesOf(security).map((role) => [role.id, role]));
  for (const { id, roleId, scope } of security.assignments) {
    if (!roles.get(roleId)?.assignableScopes.some((outer) => scopeCovers(outer, scope)))
      throw badRequest(`The assignment '${id}' needs a role '${roleId}' that is assignable at its scope.`);
  }
}

function readScope(given: string, account: string): string {
  const isFull = sameName(given.slice(0, account.length), account);
  const scope = given.slice(isFull ? account.length : 0).replace(/\/$/, '');
  if (given !== '' && /^(\/dbs\/[^/]+(\/colls\/[^/]+)?)?$/.test(scope)) return scope;
  throw badRequest(`The scope '${given}' must be this account, or its /dbs/D or /dbs/D/colls/C.`);
}

function grouped(permissions: string[][]): Pick<RoleDefinition, 'dataActions' | 'permissions'> {
  return { dataActions: permissions.flat(), ...(permissions.length > 1 && { permissions }) };
}

function readActions(permission: JsonObject): string[] {
  if (texts(permission, 'notDataActions')?.length) throw badRequest("'notDataActions' is not supported.");
  return required(texts, permission, 'dataActions').map((given) => {
    const action = Object.values(DATA_ACTIONS).find((known) => sameName(known, given));
    if (action === undefined) throw badRequest(`There is no data action '${given}'.`);
    return action;
  });
}
