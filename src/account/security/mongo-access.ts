/**
 * The users and custom roles of the MongoDB API, which its commands and the resource provider both edit. They
 * are part of the account's access settings, so regions, restarts and backups treat them like those.
 */
import { DatabaseError } from '../../errors/index.ts';
import type { ScramCredential } from './mongo-passwords.ts';
import { builtInMongoRole, MONGO_ACTIONS, type MongoRole, type MongoRoleName } from './mongo-roles.ts';

export interface MongoUser {
  /** A UUID. A later user of the same name has another, and so inherits no connection or cursor. */
  readonly id: string;
  readonly user: string;
  readonly db: string;
  /** By mechanism. */
  readonly credentials: Readonly<Record<string, ScramCredential>>;
  readonly roles: readonly MongoRoleName[];
  /** A document in Extended JSON. */
  readonly customData?: string | undefined;
}

export interface MongoAccess {
  /** Rises by one with each change. */
  readonly version: number;
  readonly users: readonly MongoUser[];
  readonly roles: readonly MongoRole[];
}

const NONE: MongoAccess = { version: 0, users: [], roles: [] };
/** Each change logs all users and roles. */
const BYTES_MAX = 512 * 1024;

export function mongoAccessOf(state: { readonly security?: { readonly mongo?: MongoAccess } }): MongoAccess {
  return state.security?.mongo ?? NONE;
}

export function isSameRole(a: MongoRoleName, b: MongoRoleName): boolean {
  return a.role === b.role && a.db === b.db;
}

export function findMongoRole({ roles }: MongoAccess, name: MongoRoleName): MongoRole | undefined {
  return builtInMongoRole(name) ?? roles.find((one) => isSameRole(one, name));
}

/** The named roles and all that they inherit, each once. */
export function inheritedRoles(access: MongoAccess, names: readonly MongoRoleName[]): MongoRole[] {
  const found = new Map<string, MongoRole>();
  const pending = [...names];
  for (const name of pending) {
    const id = `${name.db}.${name.role}`;
    const role = found.has(id) ? undefined : findMongoRole(access, name);
    if (role === undefined) continue;
    found.set(id, role);
    pending.push(...role.roles);
  }
  return [...found.values()];
}

/** A refused user or role, with the name of MongoDB's error code. */
export class MongoAccessError extends DatabaseError {
  readonly codeName: 'BadValue' | 'RoleNotFound' | 'InvalidRoleModification';

  constructor(codeName: MongoAccessError['codeName'], message: string) {
    super('BadRequest', message);
    this.codeName = codeName;
  }
}

/** Adds or replaces a user. */
export function withMongoUser(access: MongoAccess, user: MongoUser, accountId: string): MongoAccess {
  checkName(user.user, user.db);
  if (user.user === accountId)
    throw new MongoAccessError('BadValue', "The account's name is the user of its keys");
  const users = access.users.filter((one) => one.user !== user.user || one.db !== user.db);
  return bounded({ ...access, users: [...users, { ...user, roles: existingRoles(access, user.roles) }] });
}

/** Adds or replaces a custom role. Only a role of `admin` reaches beyond its database. */
export function withMongoRole(access: MongoAccess, role: MongoRole): MongoAccess {
  const { db, privileges } = role;
  checkName(role.role, db);
  if (builtInMongoRole(role))
    throw new MongoAccessError('BadValue', 'Cannot create roles with the same name as a built-in role');
  const unknown = privileges.flatMap(({ actions }) => actions).find((one) => !MONGO_ACTIONS.has(one));
  if (unknown !== undefined) throw new MongoAccessError('BadValue', `Unrecognized action: ${unknown}`);
  const targets = [...role.roles, ...privileges.map(({ resource }) => resource)];
  if (db !== 'admin' && !targets.every((one) => 'db' in one && one.db === db)) {
    const message = `Roles on the '${db}' database cannot target other databases or the cluster`;
    throw new MongoAccessError('InvalidRoleModification', message);
  }
  if ([...role.roles, ...inheritedRoles(access, role.roles)].some((one) => isSameRole(one, role)))
    throw new MongoAccessError('InvalidRoleModification', `The role ${role.role} would inherit from itself`);
  const roles = access.roles.filter((one) => !isSameRole(one, role));
  return bounded({ ...access, roles: [...roles, { ...role, roles: existingRoles(access, role.roles) }] });
}

/** Drops custom roles, and revokes them from all users and roles. */
export function withoutMongoRoles(access: MongoAccess, dropped: readonly MongoRoleName[]): MongoAccess {
  const stays = (name: MongoRoleName) => !dropped.some((one) => isSameRole(one, name));
  const revoked = <T extends MongoUser | MongoRole>(one: T): T => ({
    ...one,
    roles: one.roles.filter(stays),
  });
  return { ...access, users: access.users.map(revoked), roles: access.roles.filter(stays).map(revoked) };
}

/** The names without repeats. Throws unless each role exists. */
export function existingRoles(access: MongoAccess, names: readonly MongoRoleName[]): MongoRoleName[] {
  const distinct = [...new Map(names.map((one) => [`${one.db}\0${one.role}`, one])).values()];
  for (const name of distinct) {
    if (!DATABASE_NAME.test(name.db) || findMongoRole(access, name) === undefined)
      throw new MongoAccessError('RoleNotFound', `Could not find role: ${name.role}@${name.db}`);
  }
  return distinct;
}

const DATABASE_NAME = /^[^.$\0]+$/;

function checkName(name: string, db: string): void {
  if (name === '' || name.includes('\0'))
    throw new MongoAccessError('BadValue', 'A name must not be empty or contain a null character');
  if (!DATABASE_NAME.test(db) || db === 'local')
    throw new MongoAccessError('BadValue', `The database '${db}' cannot have users or roles`);
}

function bounded(access: MongoAccess): MongoAccess {
  if (Buffer.byteLength(JSON.stringify(access)) <= BYTES_MAX) return access;
  throw new MongoAccessError('BadValue', "An account's MongoDB users and roles may take at most 512 KiB");
}
