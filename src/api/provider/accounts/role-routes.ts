/** Data-plane role definitions and assignments. */
import { isDeepStrictEqual } from 'node:util';
import {
  actionsOf,
  BUILT_IN_ROLES,
  type RoleApi,
  type RoleAssignment,
  type RoleDefinition,
  type RoleSet,
  roleSetOf,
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
  readonly api: RoleApi;
  readonly segment: string;
  readonly field: keyof RoleSet;
  all(set: RoleSet): readonly T[];
  read(id: string, properties: JsonObject, account: string): T;
  /** Refuses a new entry that would be of no use. Stored entries are not checked. @throws ProviderError */
  check?(entry: T, others: readonly T[]): void;
  show(entry: T, account: string): JsonObject;
}

const definitionsOf = (api: RoleApi): Collection<RoleDefinition> => ({
  api,
  segment: `${api}RoleDefinitions`,
  field: 'roles',
  all: ({ roles }) => [...BUILT_IN_ROLES[api], ...roles],
  read: (id, properties, account) => ({
    id,
    roleName: required(text, properties, 'roleName'),
    assignableScopes: required(texts, properties, 'assignableScopes').map((scope) =>
      readScope(scope, account),
    ),
    ...grouped(required(objects, properties, 'permissions').map((one) => readActions(api, one))),
  }),
  check({ roleName, dataActions }, others) {
    if (roleName.trim() === '') throw badRequest("'roleName' must not be blank.");
    if (dataActions.length === 0) throw badRequest('A role needs at least one data action.');
    if (others.some((other) => sameName(other.roleName.trim(), roleName.trim())))
      throw badRequest(`Another role has the name '${roleName}'.`);
  },
  show: (role, account) => ({
    roleName: role.roleName,
    type: BUILT_IN_ROLES[api].includes(role) ? 'BuiltInRole' : 'CustomRole',
    assignableScopes: role.assignableScopes.map((scope) => account + scope),
    permissions: (role.permissions ?? [role.dataActions]).map((actions) => ({
      dataActions: [...actions],
      notDataActions: [],
    })),
  }),
});

const assignmentsOf = (api: RoleApi): Collection<RoleAssignment> => ({
  api,
  segment: `${api}RoleAssignments`,
  field: 'assignments',
  all: ({ assignments }) => assignments,
  read: (id, properties, account) => ({
    id,
    roleId: required(text, properties, 'roleDefinitionId').replace(/^.*\//, '').toLowerCase(),
    principalId: required(text, properties, 'principalId'),
    scope: readScope(required(text, properties, 'scope'), account),
  }),
  show: ({ roleId, principalId, scope }, account) => ({
    roleDefinitionId: `${account}/${api}RoleDefinitions/${roleId}`,
    principalId,
    scope: account + scope,
  }),
});

export const ROLE_ROUTES: readonly Route[] = (['sql', 'table'] as const).flatMap((api) => [
  ...routesOf(definitionsOf(api)),
  ...routesOf(assignmentsOf(api)),
]);

function routesOf<T extends { readonly id: string }>(collection: Collection<T>): Route[] {
  const { api, segment } = collection;
  const path = `${ACCOUNT}/${segment}/{role}`;
  const resources = (call: Call) => {
    const { id, hosted } = call.account();
    return collection.all(roleSetOf(securityOf(hosted.directory.state), api)).map((entry) => ({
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
    await replace(call, collection, [collection.read(idOf(call), properties, call.account().id)]);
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
      run: (call) => replace(call, collection, []).then(() => empty()),
    },
  ];
}

function idOf({ param }: Call): string {
  if (!/^[\w-]{1,64}$/.test(param('role'))) throw badRequest('The id must be a GUID.');
  return param('role').toLowerCase();
}

/** Replaces the entry that the path names with `entries`. An empty list deletes it. */
async function replace<T extends { readonly id: string }>(
  call: Call,
  collection: Collection<T>,
  entries: readonly T[],
): Promise<void> {
  const { api, field } = collection;
  const { record, hosted } = call.account();
  if (field === 'roles' && BUILT_IN_ROLES[api].some(({ id }) => id === idOf(call)))
    throw badRequest('A built-in role cannot be changed.');
  const old = roleSetOf(securityOf(hosted.directory.state), api);
  if (
    isDeepStrictEqual(
      old[field].filter(({ id }) => id === idOf(call)),
      entries,
    )
  )
    return;
  const others = collection.all(old).filter(({ id }) => id !== idOf(call));
  for (const entry of entries) collection.check?.(entry, others);
  const set = { ...old, [field]: [...old[field].filter(({ id }) => id !== idOf(call)), ...entries] };
  checkRoles(api, set);
  const security = api === 'sql' ? set : { table: set };
  // Roles have their own lock, so that access can be revoked during a long operation on the account.
  const release = call.provider.operations.lock([`${record.name}/roles`]);
  await hosted.directory.execute({ kind: 'changeSecurity', security }).finally(release);
}

function checkRoles(api: RoleApi, set: RoleSet): void {
  if (set.roles.length > ROLES_MAX || set.assignments.length > ASSIGNMENTS_MAX)
    throw badRequest(`An account has at most ${ROLES_MAX} roles and ${ASSIGNMENTS_MAX} assignments.`);
  const roles = new Map(
    definitionsOf(api)
      .all(set)
      .map((role) => [role.id, role]),
  );
  for (const { id, roleId, scope } of set.assignments) {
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

function readActions(api: RoleApi, permission: JsonObject): string[] {
  if (texts(permission, 'notDataActions')?.length) throw badRequest("'notDataActions' is not supported.");
  return required(texts, permission, 'dataActions').map((given) => {
    const action = actionsOf(api).find((known) => sameName(known, given));
    if (action === undefined) throw badRequest(`There is no data action '${given}'.`);
    return action;
  });
}
