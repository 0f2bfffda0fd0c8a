/** Discovery and authentication. The regions appear as the members of one replica set. */

import { givenRegionName, readRegions, takesWrites } from '../../../account/index.ts';
import { memoryCap } from '../../../base/index.ts';
import type { ApiKey } from '../../protocol/index.ts';
import { Binary, DateTime, type Doc, doc, MongoError, ObjectId } from '../bson/index.ts';
import type { Fields } from '../fields.ts';
import type { Commands, Operation } from '../operation.ts';
import { timestampOf } from '../session/cluster-time.ts';
import { SESSION_TIMEOUT_MINUTES } from '../session/sessions.ts';
import { shownPrivileges, shownRoles } from '../users/administration.ts';
import { rightsOf } from '../users/rights.ts';
import { BSON_BYTES_MAX, MESSAGE_BYTES_MAX, WRITE_BATCH_MAX } from '../wire/message.ts';
import { primaryAmong, runningWriters } from '../wire/primary.ts';
import { authenticationFailed } from '../wire/scram.ts';

export const SET_NAME = 'globaldb';

interface Member {
  readonly region: string;
  readonly address: string;
  readonly isPrimary: boolean;
  readonly isSelf: boolean;
  /** A write-only region is hidden from every client but those whose primary it is. */
  readonly isHidden: boolean;
}

/** The regions as replica set members. There is no primary while the write role is being handed over. */
export function membersOf({ services, client }: Operation): Member[] {
  const { account, region } = services.engine;
  const addresses = services.addresses(client);
  const writers = runningWriters(services).filter((name) => addresses.some((one) => one.name === name));
  const readers = readRegions(account);
  const chosen = primaryAmong(writers, client.appName);
  return addresses.map(({ name, host, port }) => ({
    region: name,
    address: `${host}:${port}`,
    isPrimary: name === chosen && takesWrites(account, name),
    isSelf: name === region,
    isHidden: name !== chosen && !readers.some((one) => one.name === name),
  }));
}

/** The region that the command's client sees as the primary. */
export function primaryRegion(operation: Operation): string | undefined {
  return membersOf(operation).find(({ isPrimary }) => isPrimary)?.region;
}

async function hello(operation: Operation): Promise<Doc> {
  const { client, services } = operation.refuse(['loadBalanced']);
  if (!client.isClosed) await services.topology.awaitChange(client.id, operation);
  const nowMs = services.runtime.nowMs();
  const { account, region } = services.engine;
  client.appName ??= operation.nested('client')?.nested('application')?.string('name');
  const members = membersOf(operation);
  const self = members.find(({ isSelf }) => isSelf);
  const now = new DateTime(Math.floor(nowMs));
  return doc({
    [operation.name === 'hello' ? 'isWritablePrimary' : 'ismaster']: self?.isPrimary === true,
    helloOk: true,
    topologyVersion: services.topology.version,
    secondary: self?.isPrimary === false,
    setName: SET_NAME,
    setVersion: 1,
    electionId: self?.isPrimary ? new ObjectId(account.epoch.toString(16).padStart(24, '0')) : undefined,
    hidden: self?.isHidden || undefined,
    hosts: members.filter(({ isHidden }) => !isHidden).map(({ address }) => address),
    primary: members.find(({ isPrimary }) => isPrimary)?.address,
    me: self?.address,
    tags: { region: givenRegionName(account, region) },
    lastWrite: {
      opTime: { ts: timestampOf(services.clock.now, 0), t: BigInt(account.epoch) },
      lastWriteDate: now,
    },
    maxBsonObjectSize: BSON_BYTES_MAX,
    // Under a small memory budget, drivers split a bulk write into messages that just hold any document.
    maxMessageSizeBytes: Math.min(MESSAGE_BYTES_MAX, BSON_BYTES_MAX + memoryCap('largeRequests')),
    maxWriteBatchSize: WRITE_BATCH_MAX,
    localTime: now,
    logicalSessionTimeoutMinutes: SESSION_TIMEOUT_MINUTES,
    connectionId: client.id,
    minWireVersion: 0,
    maxWireVersion: 21,
    readOnly: false,
    compression: operation.array('compression')?.includes('zlib') ? ['zlib'] : undefined,
    saslSupportedMechs: operation.body.has('saslSupportedMechs')
      ? services.scram.mechanismsOf(operation.value('saslSupportedMechs'))
      : undefined,
    speculativeAuthenticate: speculate(operation),
  });
}

/** After a failed speculative attempt, the driver authenticates normally and gets the error then. */
function speculate(operation: Operation): Doc | undefined {
  const request = operation.nested('speculativeAuthenticate');
  try {
    return request && saslStart(operation, request);
  } catch (error) {
    if (error instanceof MongoError) return undefined;
    throw error;
  }
}

function payloadOf(request: Fields): string {
  const payload = request.value('payload');
  return payload instanceof Binary ? payload.bytes.toString() : request.wrongType('payload', 'binData');
}

function saslReply(payload: string, done: boolean): Doc {
  return doc({ conversationId: 1, done, payload: new Binary(Buffer.from(payload), 0) });
}

function saslStart(operation: Operation, request: Fields = operation): Doc {
  const mechanism = request.string('mechanism') ?? request.missing('mechanism');
  const challenge = operation.services.scram.challenge(
    mechanism,
    request.string('db') ?? operation.database,
    payloadOf(request),
  );
  operation.client.challenge = challenge;
  operation.client.skipsEmptyExchange = request.nested('options')?.flag('skipEmptyExchange') === true;
  return saslReply(challenge.serverFirst, false);
}

function saslContinue(operation: Operation): Doc {
  const { client, services } = operation;
  const { challenge } = client;
  const payload = payloadOf(operation);
  client.challenge = undefined;
  if (challenge === undefined) {
    if (client.key !== undefined && payload === '') return saslReply('', true);
    throw authenticationFailed();
  }
  const { key, userId, serverFinal } = services.scram.verify(challenge, payload);
  client.key = key;
  client.userId = userId;
  return saslReply(serverFinal, client.skipsEmptyExchange === true);
}

/** MongoDB uses this command only for X.509 certificates, which Orrery does not accept as credentials. */
function authenticate(operation: Operation): never {
  const mechanism = operation.string('mechanism') ?? operation.missing('mechanism');
  throw new MongoError(
    'MechanismUnavailable',
    `authenticate does not support ${mechanism}: use SCRAM with saslStart`,
  );
}

function logout({ client }: Operation): Doc {
  client.key = undefined;
  client.userId = undefined;
  return doc({});
}

const READ_ACTIONS = [
  ...['changeStream', 'collStats', 'dbStats', 'find', 'indexStats', 'killCursors', 'listCollections'],
  'listIndexes',
];
const WRITE_ACTIONS = [
  ...['bypassDocumentValidation', 'collMod', 'createCollection', 'createIndex', 'dropCollection'],
  ...['dropDatabase', 'dropIndex', 'insert', 'remove', 'renameCollectionSameDB', 'update'],
];

/** What a key allows, in MongoDB's names of actions. Connectors check these before they start. */
function privilegesOf({ isReadOnly }: ApiKey): Doc[] {
  const onCluster = [
    'inprog',
    'listDatabases',
    'replSetGetConfig',
    'replSetGetStatus',
    'serverStatus',
    'top',
  ];
  return [
    doc({
      resource: { db: '', collection: '' },
      actions: [...READ_ACTIONS, ...(isReadOnly ? [] : WRITE_ACTIONS)].sort(),
    }),
    doc({
      resource: { cluster: true },
      actions: [...onCluster, ...(isReadOnly ? [] : ['enableSharding', 'killop'])].sort(),
    }),
  ];
}

function connectionStatus(operation: Operation): Doc {
  const { client, services } = operation;
  const rights = rightsOf(operation);
  if (rights !== undefined) {
    const authInfo = {
      authenticatedUsers: [{ user: rights.user.user, db: rights.user.db }],
      authenticatedUserRoles: shownRoles(rights.roles),
      authenticatedUserPrivileges: operation.flag('showPrivileges')
        ? shownPrivileges(rights.privileges)
        : undefined,
    };
    return doc({ authInfo });
  }
  const key = client.userId === undefined ? client.key : undefined;
  const privileges = key ? privilegesOf(key) : [];
  const authenticatedUserPrivileges = operation.flag('showPrivileges') ? privileges : undefined;
  const authenticatedUsers = key ? [{ user: services.engine.account.id, db: 'admin' }] : [];
  const authenticatedUserRoles = key
    ? [{ role: key.isReadOnly ? 'readAnyDatabase' : 'root', db: 'admin' }]
    : [];
  return doc({ authInfo: { authenticatedUsers, authenticatedUserRoles, authenticatedUserPrivileges } });
}

function replSetGetConfig(operation: Operation): Doc {
  const members = membersOf(operation).map(({ address, region, isHidden }, _id) => ({
    _id,
    host: address,
    ...(isHidden && { hidden: true }),
    tags: { region: givenRegionName(operation.services.engine.account, region) },
  }));
  return doc({ config: { _id: SET_NAME, version: 1, members } });
}

export const HANDSHAKE_COMMANDS: Commands = {
  hello: { access: 'open', fields: 'any', run: hello },
  isMaster: { access: 'open', fields: 'any', run: hello },
  ismaster: { access: 'open', fields: 'any', run: hello },
  saslStart: { access: 'open', fields: ['mechanism', 'payload', 'autoAuthorize', 'options'], run: saslStart },
  saslContinue: { access: 'open', fields: ['conversationId', 'mechanism', 'payload'], run: saslContinue },
  authenticate: { access: 'open', fields: 'any', run: authenticate },
  _isSelf: { access: 'open', run: ({ services }) => doc({ id: services.topology.processId }) },
  logout: { access: 'open', run: logout },
  connectionStatus: { access: 'open', fields: ['showPrivileges'], run: connectionStatus },
  replSetGetConfig: { access: 'read', run: replSetGetConfig },
};
