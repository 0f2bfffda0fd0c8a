/** The user and role definitions of the MongoDB API. Their ids have the form `DATABASE.NAME`. */
import {
  editMongoAccess,
  type MongoAccess,
  type MongoRoleName,
  mongoAccessOf,
  SCRAM_DIGESTS,
  scramCredential,
  withMongoRole,
  withMongoUser,
  withoutMongoRoles,
} from '../../../account/index.ts';
import type { JsonObject } from '../../../base/index.ts';
import { badRequest, found } from '../http/errors.ts';
import { empty, list, ok } from '../http/exchange.ts';
import { object, objects, required, text, texts } from '../http/fields.ts';
import { ACCOUNT } from '../http/paths.ts';
import type { Call, Route } from '../http/route.ts';

interface Definition {
  readonly db: string;
  readonly name: string;
  readonly properties: JsonObject;
}

interface Kind {
  readonly segment: string;
  readonly nameField: string;
  all(access: MongoAccess): Definition[];
  put(access: MongoAccess, definition: Definition, call: Call): MongoAccess;
  remove(access: MongoAccess, id: string): MongoAccess;
}

/** Azure takes the name `CustomRole`, and returns this number. */
const CUSTOM_ROLE = 1;

const ROLES: Kind = {
  segment: 'mongodbRoleDefinitions',
  nameField: 'roleName',
  all: (access) =>
    access.roles.map(({ db, role, privileges, roles }) => ({
      db,
      name: role,
      properties: {
        type: CUSTOM_ROLE,
        privileges: privileges.map(({ resource, actions }) => ({ resource, actions: [...actions] })),
        roles: roles.map((one) => ({ ...one })),
      },
    })),
  put(access, { db, name, properties }) {
    if (!/^(CustomRole|1)$/i.test(String(properties.type ?? CUSTOM_ROLE)))
      throw badRequest("'type' must be CustomRole.");
    const privileges = (objects(properties, 'privileges') ?? []).map((one) => {
      const resource = required(object, one, 'resource');
      return {
        resource: { db: required(text, resource, 'db'), collection: text(resource, 'collection') ?? '' },
        actions: required(texts, one, 'actions'),
      };
    });
    return withMongoRole(access, { role: name, db, privileges, roles: rolesIn(properties, db) });
  },
  remove: (access, id) =>
    withoutMongoRoles(
      access,
      access.roles.filter(({ db, role }) => `${db}.${role}` === id),
    ),
};

const USERS: Kind = {
  segment: 'mongodbUserDefinitions',
  nameField: 'userName',
  all: (access) =>
    access.users.map(({ db, user, credentials, roles }) => ({
      db,
      name: user,
      properties: {
        // Azure returns both as empty strings.
        password: '',
        customData: '',
        mechanisms: Object.keys(credentials).join(','),
        roles: roles.map((one) => ({ ...one })),
      },
    })),
  put(access, { db, name: user, properties }, call) {
    const { runtime } = call.provider.options;
    const old = access.users.find((one) => one.db === db && one.user === user);
    const password = text(properties, 'password');
    const credentials = (text(properties, 'mechanisms') || 'SCRAM-SHA-256').split(/, */).map((mechanism) => {
      if (!SCRAM_DIGESTS.has(mechanism)) throw badRequest(`There is no mechanism '${mechanism}'.`);
      const credential = password
        ? scramCredential(mechanism, { user, password, seed: runtime.uuid() })
        : old?.credentials[mechanism];
      if (credential === undefined) throw badRequest("'password' is required.");
      return [mechanism, credential] as const;
    });
    const value = text(properties, 'customData');
    const made = {
      id: old?.id ?? runtime.uuid(),
      user,
      db,
      credentials: Object.fromEntries(credentials),
      roles: rolesIn(properties, db),
      customData: value ? JSON.stringify({ value }) : old?.customData,
    };
    return withMongoUser(access, made, call.account().hosted.directory.state.id);
  },
  remove: (access, id) => ({
    ...access,
    users: access.users.filter(({ db, user }) => `${db}.${user}` !== id),
  }),
};

export const MONGO_USER_ROUTES: readonly Route[] = [ROLES, USERS].flatMap(routesOf);

function rolesIn(properties: JsonObject, db: string): MongoRoleName[] {
  return (objects(properties, 'roles') ?? []).map((one) => ({
    role: required(text, one, 'role'),
    db: text(one, 'db') ?? db,
  }));
}

function routesOf(kind: Kind): Route[] {
  const { segment, nameField } = kind;
  const path = `${ACCOUNT}/${segment}/{definition}`;
  const all = (call: Call) => kind.all(mongoAccessOf(call.account().hosted.directory.state));
  const find = (call: Call) => all(call).find(({ db, name }) => `${db}.${name}` === call.param('definition'));
  const show = (call: Call, { db, name, properties }: Definition) => ({
    id: `${call.account().id}/${segment}/${db}.${name}`,
    name,
    type: `Microsoft.DocumentDB/databaseAccounts/${segment}`,
    properties: { [nameField]: name, databaseName: db, ...properties },
  });
  const read = (call: Call) => ok(show(call, found(find(call), call.id)));
  const put = async (call: Call) => {
    const properties = required(object, call.body(), 'properties');
    const [db, name] = [required(text, properties, 'databaseName'), required(text, properties, nameField)];
    if (call.param('definition') !== `${db}.${name}`)
      throw badRequest(`The id should follow the format dbName.${nameField}: '${db}.${name}'.`);
    const { directory } = call.account().hosted;
    await editMongoAccess(directory, (access) => kind.put(access, { db, name, properties }, call));
    return read(call);
  };
  const remove = async (call: Call) => {
    const { directory } = call.account().hosted;
    if (find(call))
      await editMongoAccess(directory, (access) => kind.remove(access, call.param('definition')));
    return empty();
  };
  return [
    {
      method: 'GET',
      path: `${ACCOUNT}/${segment}`,
      run: (call) => list(all(call).map((one) => show(call, one))),
    },
    { method: 'GET', path, run: read },
    { method: 'PUT', path, right: 'administer', run: put },
    { method: 'DELETE', path, right: 'administer', run: remove },
  ];
}
