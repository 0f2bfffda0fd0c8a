/** `createUser` and its family. */
import {
  inheritedRoles,
  type MongoAccess,
  type MongoUser,
  mongoAccessOf,
  SCRAM_DIGESTS,
  scramCredential,
  withMongoUser,
} from '../../../account/index.ts';
import {
  Binary,
  compareValues,
  type Doc,
  doc,
  fail,
  isDoc,
  isNumeric,
  parseExtendedJson,
  toExtendedJson,
} from '../bson/index.ts';
import { compileFilter } from '../match/index.ts';
import type { Commands, Operation } from '../operation.ts';
import {
  change,
  demand,
  qualified,
  roleChange,
  rolesIn,
  shownPrivileges,
  shownRoles,
  subjectOf,
} from './administration.ts';
import { may, rightsOf } from './rights.ts';

function findUser({ users }: MongoAccess, name: string, db: string): MongoUser | undefined {
  return users.find((one) => one.user === name && one.db === db);
}

function requireUser(operation: Operation, access: MongoAccess): MongoUser {
  const [name, db] = [subjectOf(operation), operation.database];
  return findUser(access, name, db) ?? fail('UserNotFound', `User '${name}@${db}' not found`);
}

function isSelf(operation: Operation, name: string, db: string): boolean {
  const own = rightsOf(operation)?.user;
  return own?.user === name && own.db === db;
}

function put(operation: Operation, userFor: (access: MongoAccess) => MongoUser): Promise<Doc> {
  return change(operation, (access) =>
    withMongoUser(access, userFor(access), operation.services.engine.account.id),
  );
}

function mechanismsIn(operation: Operation): string[] | undefined {
  const given = operation.array('mechanisms')?.map(String);
  if (given?.length === 0 || given?.some((one) => !SCRAM_DIGESTS.has(one)))
    fail('BadValue', 'mechanisms must list SCRAM-SHA-1, SCRAM-SHA-256 or both');
  return given && [...new Set(given)].sort();
}

function credentialsIn(operation: Operation): MongoUser['credentials'] | undefined {
  const password = operation.string('pwd');
  if (password === undefined) return undefined;
  if (password === '') fail('BadValue', 'Password cannot be empty');
  const mechanisms = mechanismsIn(operation) ?? [...SCRAM_DIGESTS.keys()].sort();
  const isDigested = !operation.flag('digestPassword', true);
  if (isDigested && mechanisms.includes('SCRAM-SHA-256'))
    fail('BadValue', 'Use of SCRAM-SHA-256 requires undigested passwords');
  const secret = {
    user: subjectOf(operation),
    password,
    isDigested,
    seed: operation.services.runtime.uuid(),
  };
  return Object.fromEntries(mechanisms.map((one) => [one, scramCredential(one, secret)]));
}

function customDataIn(operation: Operation): string | undefined {
  const given = operation.document('customData');
  return given && JSON.stringify(toExtendedJson(given, false));
}

function createUser(operation: Operation): Promise<Doc> {
  const [user, db] = [subjectOf(operation), operation.database];
  const roles = rolesIn(operation, 'grantRole');
  demand(operation, 'createUser');
  const credentials = credentialsIn(operation) ?? fail('BadValue', "Must provide a 'pwd' field");
  const id = operation.services.runtime.uuid();
  return put(operation, (access) => {
    if (findUser(access, user, db)) fail(51003, `User "${user}@${db}" already exists`);
    return { id, user, db, credentials, roles, customData: customDataIn(operation) };
  });
}

function updateUser(operation: Operation): Promise<Doc> {
  const has = (field: string) => operation.value(field) !== undefined;
  const db = operation.database;
  if (!['pwd', 'mechanisms', 'customData', 'roles'].some(has))
    fail('BadValue', 'Must specify at least one field to update in updateUser');
  const demandChange = (what: string) => {
    const isOwn = isSelf(operation, subjectOf(operation), db);
    if (!isOwn || !may(operation, `changeOwn${what}`, { db, collection: '' }))
      demand(operation, `change${what}`);
  };
  if (has('pwd') || has('mechanisms')) demandChange('Password');
  if (has('customData')) demandChange('CustomData');
  // The new list may revoke a role of any database.
  if (has('roles')) demand(operation, 'revokeRole', '');
  const roles = has('roles') ? rolesIn(operation, 'grantRole') : undefined;
  const credentials = credentialsIn(operation);
  return put(operation, (access) => {
    const old = requireUser(operation, access);
    const kept = () =>
      (mechanismsIn(operation) ?? Object.keys(old.credentials)).map((one) => [
        one,
        old.credentials[one] ?? fail('BadValue', 'mechanisms must be a subset of previously set mechanisms'),
      ]);
    return {
      ...old,
      roles: roles ?? old.roles,
      credentials: credentials ?? Object.fromEntries(kept()),
      customData: customDataIn(operation) ?? old.customData,
    };
  });
}

function changeRoles(operation: Operation): Promise<Doc> {
  const changed = roleChange(operation);
  return put(operation, (access) => {
    const old = requireUser(operation, access);
    return { ...old, roles: changed(old.roles, access) };
  });
}

async function dropUsers(operation: Operation): Promise<Doc> {
  demand(operation, 'dropUser');
  let n: number | undefined;
  await change(operation, (access) => {
    const only = operation.name === 'dropUser' ? requireUser(operation, access) : undefined;
    const users = access.users.filter((one) => (only ? one !== only : one.db !== operation.database));
    if (only === undefined) n = access.users.length - users.length;
    return { ...access, users };
  });
  return doc({ n });
}

async function usersInfo(operation: Operation): Promise<Doc> {
  const access = mongoAccessOf(operation.services.engine.account);
  const given = operation.value('usersInfo') ?? 1;
  const isForAll = isDoc(given) && given.has('forAllDBs');
  let users: MongoUser[];
  if (isForAll || isNumeric(given) || given === true) {
    demand(operation, 'viewUser', isForAll ? '' : operation.database);
    users = access.users.filter(({ db }) => isForAll || db === operation.database);
    users.sort((a, b) => compareValues([a.user, a.db], [b.user, b.db]));
  } else {
    users = (Array.isArray(given) ? given : [given]).flatMap((one) => {
      const [name, db] = qualified(operation, 'user', one);
      if (!isSelf(operation, name, db)) demand(operation, 'viewUser', db);
      return findUser(access, name, db) ?? [];
    });
  }
  const matcher = compileFilter(operation.document('filter') ?? doc(), operation.contextFor(undefined));
  return doc({
    users: await operation.evaluator.filter(
      matcher.test,
      users.map((one) => shownUser(operation, access, one)),
    ),
  });
}

function shownUser(operation: Operation, access: MongoAccess, shown: MongoUser): Doc {
  const { id, user, db, credentials, customData, roles } = shown;
  const showsCredentials = operation.flag('showCredentials');
  // A read-only key must not get what a password could be guessed from.
  if (showsCredentials) operation.requireWriteAccess();
  const showsRestrictions = operation.flag('showAuthenticationRestrictions');
  const inherited =
    operation.flag('showPrivileges') || showsRestrictions ? inheritedRoles(access, roles) : undefined;
  return doc({
    _id: `${db}.${user}`,
    userId: new Binary(Buffer.from(id.replaceAll('-', ''), 'hex'), 4),
    user,
    db,
    credentials: showsCredentials ? parseExtendedJson(JSON.stringify(credentials)) : undefined,
    customData:
      customData && operation.flag('showCustomData', true) ? parseExtendedJson(customData) : undefined,
    roles: shownRoles(roles),
    mechanisms: Object.keys(credentials),
    inheritedRoles: inherited && shownRoles(inherited),
    inheritedPrivileges: inherited && shownPrivileges(inherited.flatMap(({ privileges }) => privileges)),
    inheritedAuthenticationRestrictions: inherited && [],
    authenticationRestrictions: showsRestrictions ? [] : undefined,
  });
}

const FIELDS = ['pwd', 'roles', 'customData', 'mechanisms', 'digestPassword', 'authenticationRestrictions'];

export const USER_COMMANDS: Commands = {
  createUser: { access: 'write', fields: FIELDS, run: createUser },
  updateUser: { access: 'write', fields: FIELDS, run: updateUser },
  dropUser: { access: 'write', run: dropUsers },
  dropAllUsersFromDatabase: { access: 'write', run: dropUsers },
  grantRolesToUser: { access: 'write', fields: ['roles'], run: changeRoles },
  revokeRolesFromUser: { access: 'write', fields: ['roles'], run: changeRoles },
  usersInfo: {
    access: 'read',
    fields: [
      'showCredentials',
      'showCustomData',
      'showPrivileges',
      'showAuthenticationRestrictions',
      'filter',
    ],
    run: usersInfo,
  },
};
