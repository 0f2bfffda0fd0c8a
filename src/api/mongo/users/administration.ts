/** What the commands on users and those on roles share. Each checks its own privileges with `demand`. */
import {
  existingRoles,
  isSameRole,
  type MongoAccess,
  MongoAccessError,
  type MongoPrivilege,
  type MongoRoleName,
  securityOf,
} from '../../../account/index.ts';
import { type Doc, doc, fail, isDoc, type Value } from '../bson/index.ts';
import type { Operation } from '../operation.ts';
import { unauthorized } from './authorize.ts';
import { may } from './rights.ts';

/** The empty name of a database asks for the action on all of them. */
export function demand(operation: Operation, action: string, db = operation.database): void {
  if (!may(operation, action, { db, collection: '' })) throw unauthorized(operation);
}

/** The user or role in the command's first field. */
export function subjectOf(operation: Operation): string {
  return operation.string(operation.name) ?? operation.missing(operation.name);
}

/** Reads `"name"` in the command's database, or `{FIELD: "name", db: "database"}`. */
export function qualified(operation: Operation, field: string, given: Value): [name: string, db: string] {
  if (typeof given === 'string') return [given, operation.database];
  const [name, db] = isDoc(given) ? [given.get(field), given.get('db')] : [];
  if (typeof name === 'string' && typeof db === 'string') return [name, db];
  return fail('BadValue', `A ${field} is a string, or an object with '${field}' and 'db'`);
}

/** The command's `roles`. The user needs `action` on the database of each. */
export function rolesIn(operation: Operation, action: 'grantRole' | 'revokeRole'): MongoRoleName[] {
  const given = operation.array('roles') ?? operation.missing('roles');
  if (given.length === 0 && /^(grant|revoke)/.test(operation.name))
    fail('BadValue', `${operation.name} command requires a non-empty "roles" array`);
  return given.map((one) => {
    const [role, db] = qualified(operation, 'role', one);
    demand(operation, action, db);
    return { role, db };
  });
}

/** How a command that grants or revokes roles changes those of a user or role. */
export function roleChange(
  operation: Operation,
): (held: readonly MongoRoleName[], access: MongoAccess) => MongoRoleName[] {
  const grants = operation.name.startsWith('grant');
  const given = rolesIn(operation, grants ? 'grantRole' : 'revokeRole');
  return (held, access) => {
    const named = existingRoles(access, given);
    return grants ? [...held, ...named] : held.filter((role) => !named.some((one) => isSameRole(one, role)));
  };
}

export async function change(operation: Operation, edit: (access: MongoAccess) => MongoAccess): Promise<Doc> {
  const { engine } = operation.services;
  if (operation.array('authenticationRestrictions')?.length) operation.refuse(['authenticationRestrictions']);
  if (securityOf(engine.account).disableKeyBasedMetadataWriteAccess)
    fail('Unauthorized', 'The account has disableKeyBasedMetadataWriteAccess: use the resource provider');
  try {
    await engine.access.editMongoAccess(edit);
  } catch (error) {
    if (error instanceof MongoAccessError) fail(error.codeName, error.message);
    throw error;
  }
  return doc({});
}

/** One privilege for each resource that has an action. */
export function merged(privileges: readonly MongoPrivilege[]): MongoPrivilege[] {
  const byResource = new Map<string, MongoPrivilege>();
  for (const { resource, actions } of privileges) {
    const key = JSON.stringify(resource);
    const all = new Set([...(byResource.get(key)?.actions ?? []), ...actions]);
    if (all.size > 0) byResource.set(key, { resource, actions: [...all].sort() });
  }
  return [...byResource.values()];
}

export function shownPrivileges(privileges: readonly MongoPrivilege[]): Doc[] {
  return merged(privileges).map(({ resource, actions }) => doc({ resource, actions: [...actions] }));
}

export function shownRoles(names: readonly MongoRoleName[]): Doc[] {
  return names.map(({ role, db }) => doc({ role, db }));
}
