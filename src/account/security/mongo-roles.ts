/** MongoDB's built-in roles, as far as their actions concern a command that Orrery has. */

export interface MongoRoleName {
  readonly role: string;
  readonly db: string;
}

/** An empty name stands for any database, or for any collection but `system.profile`. */
export type MongoResource =
  | { readonly db: string; readonly collection: string }
  | { readonly cluster: true }
  | { readonly anyResource: true };

export interface MongoPrivilege {
  readonly resource: MongoResource;
  readonly actions: readonly string[];
}

export interface MongoRole extends MongoRoleName {
  readonly privileges: readonly MongoPrivilege[];
  readonly roles: readonly MongoRoleName[];
}

const words = (text: string): string[] => text.trim().split(/\s+/);

const LIST = 'collStats dbStats listCollections listIndexes listSearchIndexes planCacheRead';
const READ = `${LIST} changeStream dbHash find killCursors`;
const DEFINE = `convertToCapped createCollection createIndex createSearchIndexes dropCollection dropIndex
  dropSearchIndex renameCollectionSameDB updateSearchIndex`;
const READ_WRITE = `${READ} ${DEFINE} insert remove update`;
const DB_ADMIN = `${LIST} ${DEFINE} bypassDocumentValidation collMod compact dropDatabase enableProfiler
  planCacheIndexFilter planCacheWrite reIndex validate`;
const USER_ADMIN = `changeCustomData changePassword createRole createUser dropRole dropUser grantRole
  revokeRole viewRole viewUser`;
const PROFILE = `${READ} convertToCapped createCollection dropCollection`;
const MONITOR = `getClusterParameter getCmdLineOpts getDefaultRWConcern getLog getParameter hostInfo inprog
  listDatabases listSessions replSetGetConfig replSetGetStatus serverStatus top connPoolStats`;
const MANAGER = 'getClusterParameter getDefaultRWConcern listSessions replSetGetConfig replSetGetStatus';
const HOST = 'fsync invalidateUserCache killAnyCursor killAnySession killop logRotate unlock';
const STATS = 'collStats dbStats indexStats';
const SHARDING = 'enableSharding splitVector';
const ON_DATA = `${READ_WRITE} ${DB_ADMIN} ${USER_ADMIN} ${STATS} ${SHARDING}`;

export const MONGO_ACTIONS: ReadonlySet<string> = new Set(
  words(`${ON_DATA} ${MONITOR} ${HOST} anyAction changeOwnCustomData changeOwnPassword`),
);

/** The actions on collections, on `system.profile`, and on the cluster. */
type Actions = readonly [collections: string, profile?: string, cluster?: string];

const OF_DATABASE = new Map<string, Actions>([
  ['read', [READ]],
  ['readWrite', [READ_WRITE]],
  ['dbAdmin', [DB_ADMIN, PROFILE]],
  ['userAdmin', [USER_ADMIN]],
  ['dbOwner', [`${READ_WRITE} ${DB_ADMIN} ${USER_ADMIN}`, PROFILE]],
  ['enableSharding', ['enableSharding']],
]);

/** These exist only in `admin`, and apply to all databases. */
const OF_ADMIN = new Map<string, Actions>([
  ['readAnyDatabase', [READ, '', 'listDatabases']],
  ['readWriteAnyDatabase', [READ_WRITE, '', 'listDatabases']],
  ['dbAdminAnyDatabase', [DB_ADMIN, PROFILE, 'listDatabases']],
  ['userAdminAnyDatabase', [USER_ADMIN, '', 'invalidateUserCache listDatabases viewUser']],
  ['clusterMonitor', [STATS, 'find', MONITOR]],
  ['clusterManager', [SHARDING, '', MANAGER]],
  ['hostManager', ['killCursors', '', HOST]],
  ['clusterAdmin', [`${STATS} ${SHARDING} dropDatabase`, 'find', `${MONITOR} ${HOST}`]],
  [
    'backup',
    [
      'collStats find listCollections listIndexes listSearchIndexes',
      'find',
      'getParameter listDatabases serverStatus',
    ],
  ],
  [
    'restore',
    [
      `${USER_ADMIN} bypassDocumentValidation collMod convertToCapped createCollection createIndex
      createSearchIndexes dropCollection insert listCollections updateSearchIndex`,
    ],
  ],
  ['root', [ON_DATA, PROFILE, `${MONITOR} ${HOST} viewUser`]],
]);

export function builtInMongoRole({ role, db }: MongoRoleName): MongoRole | undefined {
  const actions = OF_DATABASE.get(role) ?? (db === 'admin' ? OF_ADMIN.get(role) : undefined);
  if (actions === undefined || db === '') return undefined;
  const scope = OF_DATABASE.has(role) ? db : '';
  const resources: MongoResource[] = [
    { db: scope, collection: '' },
    { db: scope, collection: 'system.profile' },
    { cluster: true },
  ];
  const privileges = resources.flatMap((resource, at) =>
    actions[at] ? { resource, actions: [...new Set(words(actions[at]))].sort() } : [],
  );
  return { role, db, privileges, roles: [] };
}

export function builtInMongoRoles(db: string): MongoRole[] {
  return [...OF_DATABASE.keys(), ...OF_ADMIN.keys()].flatMap((role) => builtInMongoRole({ role, db }) ?? []);
}
