/** What a client may do now. Nothing is kept on the connection, so a change of roles applies at once. */
import {
  type AccountState,
  inheritedRoles,
  type MongoAccess,
  type MongoPrivilege,
  type MongoResource,
  type MongoRole,
  type MongoUser,
  mongoAccessOf,
} from '../../../account/index.ts';
import { type Doc, doc } from '../bson/index.ts';
import type { Client } from '../client.ts';

export const CLUSTER: MongoResource = { cluster: true };

export interface Caller {
  readonly services: { readonly engine: { readonly account: AccountState } };
  readonly client: Client;
}

interface Rights {
  readonly user: MongoUser;
  /** With the inherited ones. */
  readonly roles: readonly MongoRole[];
  readonly privileges: readonly MongoPrivilege[];
}

/** By the user's id. */
const cache = new WeakMap<MongoAccess, Map<string, Rights>>();

/** Undefined unless the client has signed in as a user that still exists. */
export function rightsOf({ services, client: { userId } }: Caller): Rights | undefined {
  if (userId === undefined) return undefined;
  const access = mongoAccessOf(services.engine.account);
  const known = cache.get(access) ?? new Map<string, Rights>();
  const user = known.has(userId) ? undefined : access.users.find(({ id }) => id === userId);
  if (user !== undefined) {
    const roles = inheritedRoles(access, user.roles);
    cache.set(access, known.set(userId, { user, roles, privileges: roles.flatMap((one) => one.privileges) }));
  }
  return known.get(userId);
}

/** The value of `$$USER_ROLES`, with the inherited roles. A client with a key has none. */
export function rolesOf(caller: Caller): Doc[] {
  return (rightsOf(caller)?.roles ?? []).map(({ role, db }) => doc({ _id: `${db}.${role}`, role, db }));
}

/** True for a client with a key, which only `Command.access` restricts. */
export function may(caller: Caller, action: string, target: MongoResource): boolean {
  return hasPrivilege(
    caller,
    ({ resource, actions }) =>
      covers(resource, target) && (actions.includes(action) || actions.includes('anyAction')),
  );
}

/** Whether the client has any privilege on the collection or, without one, within the database. */
export function maySee(caller: Caller, db: string, collection?: string): boolean {
  return hasPrivilege(caller, ({ resource }) =>
    covers(resource, { db, collection: collection ?? ('db' in resource ? resource.collection : '') }),
  );
}

/** Whether the client may end a session or cursor of the user `ownerId`, or of a key if that is undefined. */
export function mayEnd(caller: Caller, kind: 'Session' | 'Cursor', ownerId: string | undefined): boolean {
  return caller.client.userId === ownerId || may(caller, `killAny${kind}`, CLUSTER);
}

function hasPrivilege(caller: Caller, fits: (privilege: MongoPrivilege) => boolean): boolean {
  return caller.client.userId === undefined || rightsOf(caller)?.privileges.some(fits) === true;
}

function covers(granted: MongoResource, target: MongoResource): boolean {
  if ('anyResource' in granted) return true;
  if (!('db' in granted && 'db' in target)) return 'cluster' in granted && 'cluster' in target;
  if (granted.db !== '' && granted.db !== target.db) return false;
  // The buckets of a time series hold the same data.
  const name = target.collection.replace(/^system\.buckets\./, '');
  return granted.collection === '' ? name !== 'system.profile' : granted.collection === name;
}
