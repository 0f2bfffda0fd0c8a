/** `createRole` and its family. */
import { isDeepStrictEqual } from 'node:util';
import {
  builtInMongoRole,
  builtInMongoRoles,
  findMongoRole,
  inheritedRoles,
  isSameRole,
  type MongoAccess,
  type MongoPrivilege,
  type MongoResource,
  type MongoRole,
  mongoAccessOf,
  withMongoRole,
  withoutMongoRoles,
} from '../../../account/index.ts';
import { type Doc, doc, fail, isNumeric } from '../bson/index.ts';
import { Fields } from '../fields.ts';
import type { Commands, Operation } from '../operation.ts';
import {
  change,
  demand,
  merged,
  qualified,
  roleChange,
  rolesIn,
  shownPrivileges,
  shownRoles,
  subjectOf,
} from './administration.ts';
import { CLUSTER, rightsOf } from './rights.ts';

function resourceIn(given: Fields): MongoResource {
  const [db, collection] = [given.string('db'), given.string('collection')];
  const { size } = given.body;
  if (size === 2 && db !== undefined && collection !== undefined) return { db, collection };
  if (size === 1 && given.flag('cluster')) return CLUSTER;
  if (size === 1 && given.flag('anyResource')) return { anyResource: true };
  return fail('BadValue', 'A resource is {db, collection}, {cluster: true} or {anyResource: true}');
}

/** The command's `privileges`. The user needs `action` on the database of each, or else on `admin`. */
function privilegesIn(operation: Operation, action: 'grantRole' | 'revokeRole'): MongoPrivilege[] {
  const given = operation.documents('privileges') ?? operation.missing('privileges');
  const privileges = given.map((one) => {
    const fields = new Fields('privileges', one).allow(['resource', 'actions']);
    const resource = resourceIn(fields.nested('resource') ?? fields.missing('resource'));
    demand(operation, action, ('db' in resource && resource.db) || 'admin');
    return { resource, actions: (fields.array('actions') ?? fields.missing('actions')).map(String) };
  });
  return merged(privileges);
}

function requireRole(operation: Operation, access: MongoAccess): MongoRole {
  const name = { role: subjectOf(operation), db: operation.database };
  if (builtInMongoRole(name)) fail('BadValue', `${name.role} is a built-in role and cannot be modified`);
  return findMongoRole(access, name) ?? fail('RoleNotFound', `Could not find role: ${name.role}@${name.db}`);
}

function edit(
  operation: Operation,
  changes: (old: MongoRole, access: MongoAccess) => Partial<MongoRole>,
): Promise<Doc> {
  return change(operation, (access) => {
    const old = requireRole(operation, access);
    return withMongoRole(access, { ...old, ...changes(old, access) });
  });
}

function createRole(operation: Operation): Promise<Doc> {
  const made = {
    role: subjectOf(operation),
    db: operation.database,
    privileges: privilegesIn(operation, 'grantRole'),
    roles: rolesIn(operation, 'grantRole'),
  };
  demand(operation, 'createRole');
  return change(operation, (access) => {
    if (access.roles.some((one) => isSameRole(one, made)))
      fail(51002, `Role "${made.role}@${made.db}" already exists`);
    return withMongoRole(access, made);
  });
}

function updateRole(operation: Operation): Promise<Doc> {
  demand(operation, 'revokeRole', '');
  const changes = {
    ...(operation.body.has('roles') && { roles: rolesIn(operation, 'grantRole') }),
    ...(operation.body.has('privileges') && { privileges: privilegesIn(operation, 'grantRole') }),
  };
  if (Object.keys(changes).length === 0)
    fail('BadValue', 'Must specify at least one field to update in updateRole');
  return edit(operation, () => changes);
}

function changeRoles(operation: Operation): Promise<Doc> {
  const changed = roleChange(operation);
  return edit(operation, ({ roles }, access) => ({ roles: changed(roles, access) }));
}

function changePrivileges(operation: Operation): Promise<Doc> {
  const grants = operation.name.startsWith('grant');
  const given = privilegesIn(operation, grants ? 'grantRole' : 'revokeRole');
  if (given.length === 0)
    fail('BadValue', `${operation.name} command requires a non-empty "privileges" array`);
  const reduced = ({ resource, actions }: MongoPrivilege): MongoPrivilege => {
    const revoked = given.find((one) => isDeepStrictEqual(one.resource, resource))?.actions;
    return { resource, actions: actions.filter((action) => !revoked?.includes(action)) };
  };
  return edit(operation, ({ privileges }) => ({
    privileges: merged(grants ? [...privileges, ...given] : privileges.map(reduced)),
  }));
}

async function dropRoles(operation: Operation): Promise<Doc> {
  demand(operation, 'dropRole');
  let n: number | undefined;
  await change(operation, (access) => {
    if (operation.name === 'dropRole') return withoutMongoRoles(access, [requireRole(operation, access)]);
    const dropped = access.roles.filter(({ db }) => db === operation.database);
    n = dropped.length;
    return withoutMongoRoles(access, dropped);
  });
  return doc({ n });
}

function rolesInfo(operation: Operation): Doc {
  const { database, services } = operation;
  const access = mongoAccessOf(services.engine.account);
  const given = operation.value('rolesInfo') ?? 1;
  let roles: MongoRole[];
  if (isNumeric(given) || given === true) {
    demand(operation, 'viewRole');
    roles = access.roles.filter(({ db }) => db === database);
    if (operation.flag('showBuiltinRoles')) roles.push(...builtInMongoRoles(database));
  } else {
    roles = (Array.isArray(given) ? given : [given]).flatMap((one) => {
      const [role, db] = qualified(operation, 'role', one);
      if (!rightsOf(operation)?.roles.some((held) => isSameRole(held, { role, db })))
        demand(operation, 'viewRole', db);
      return findMongoRole(access, { role, db }) ?? [];
    });
  }
  return doc({ roles: roles.map((one) => shownRole(operation, access, one)) });
}

function shownRole(operation: Operation, access: MongoAccess, shown: MongoRole): Doc {
  const { role, db, roles, privileges } = shown;
  const inherited = inheritedRoles(access, roles);
  const isBuiltin = !access.roles.includes(shown);
  return doc({
    _id: isBuiltin ? undefined : `${db}.${role}`,
    role,
    db,
    isBuiltin,
    roles: shownRoles(roles),
    inheritedRoles: shownRoles(inherited),
    ...(operation.flag('showPrivileges') && {
      privileges: shownPrivileges(privileges),
      inheritedPrivileges: shownPrivileges([shown, ...inherited].flatMap((one) => one.privileges)),
    }),
    ...(operation.flag('showAuthenticationRestrictions') && {
      authenticationRestrictions: [],
      inheritedAuthenticationRestrictions: [],
    }),
  });
}

const FIELDS = ['privileges', 'roles', 'authenticationRestrictions'];

export const ROLE_COMMANDS: Commands = {
  createRole: { access: 'write', fields: FIELDS, run: createRole },
  updateRole: { access: 'write', fields: FIELDS, run: updateRole },
  dropRole: { access: 'write', run: dropRoles },
  dropAllRolesFromDatabase: { access: 'write', run: dropRoles },
  grantRolesToRole: { access: 'write', fields: ['roles'], run: changeRoles },
  revokeRolesFromRole: { access: 'write', fields: ['roles'], run: changeRoles },
  grantPrivilegesToRole: { access: 'write', fields: ['privileges'], run: changePrivileges },
  revokePrivilegesFromRole: { access: 'write', fields: ['privileges'], run: changePrivileges },
  rolesInfo: {
    access: 'read',
    fields: ['showPrivileges', 'showBuiltinRoles', 'showAuthenticationRestrictions'],
    run: rolesInfo,
  },
};
