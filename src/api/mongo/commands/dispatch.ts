/** The command table, and the checks and reply fields that all commands share. */

import { findRegion, isWriteRegion, needsMajority, type RegionRecord } from '../../../account/index.ts';
import type { HybridTime } from '../../../causality/index.ts';
import type { ContainerPath } from '../../../engine/index.ts';
import { imitatesAzure, payComputation } from '../../protocol/index.ts';
import {
  Binary,
  type Doc,
  doc,
  double,
  encodeDocument,
  isNumeric,
  MongoError,
  RawDocument,
  Timestamp,
  toNumber,
  unsupported,
  type Value,
} from '../bson/index.ts';
import { namedPath, writtenPath } from '../catalog/written-path.ts';
import type { Client } from '../client.ts';
import { errorReply, isEngineError } from '../error-reply.ts';
import { type Command, Operation, type Services } from '../operation.ts';
import { admitAsWhole } from '../patient-operation.ts';
import { PROFILE_COMMANDS, profileCommandOf } from '../profiler/profile-commands.ts';
import { noteInProfile } from '../profiler/profile-entries.ts';
import { regionOf, seenTimestampOf, timeOf, timestampFrom } from '../session/cluster-time.ts';
import { authorize } from '../users/authorize.ts';
import { rightsOf } from '../users/rights.ts';
import { ROLE_COMMANDS } from '../users/role-commands.ts';
import { USER_COMMANDS } from '../users/user-commands.ts';
import { SEARCH_INDEX_COMMANDS } from '../vectors/search-index-commands.ts';
import { markIfDecided, onceConfirmed } from '../write/decided-commands.ts';
import {
  collectMajority,
  onceMajorityHolds,
  onceReplicated,
  writeConcernOf,
} from '../write/write-concern.ts';
import { AGGREGATE_COMMANDS } from './aggregate.ts';
import { COLLECTION_COMMANDS } from './collections.ts';
import { CONCERN_COMMANDS } from './concerns.ts';
import { DIAGNOSTIC_COMMANDS } from './diagnostics.ts';
import { EXPLAIN_COMMANDS } from './explain.ts';
import { CUSTOM_ACTIONS, EXTENSION_COMMANDS } from './extensions.ts';
import { HANDSHAKE_COMMANDS, primaryRegion } from './handshake.ts';
import { INDEX_COMMANDS } from './indexes.ts';
import { TRAVELLING_COMMANDS } from './keyed-writes.ts';
import { MAINTENANCE_COMMANDS } from './maintenance.ts';
import { listAsRunning, OPERATION_COMMANDS } from './operations.ts';
import { PARAMETER_COMMANDS } from './parameters.ts';
import { whileParked } from './parked-wait.ts';
import { RANGE_COMMANDS } from './ranges.ts';
import { READ_COMMANDS } from './reads.ts';
import { RENAME_COMMANDS } from './rename.ts';
import { REPLICA_STATUS_COMMANDS } from './replica-status.ts';
import { SESSION_COMMANDS } from './sessions.ts';
import { noteIfSlow, statisticsOf } from './slow-report.ts';
import { checkStableApi } from './stable-api.ts';
import { checkStrict } from './strict.ts';
import { bucketCommandOf } from './time-series-buckets.ts';
import { VALIDATE_COMMANDS } from './validate.ts';

/** These check their user's privileges as they read their fields. */
const SELF_AUTHORIZING = { ...USER_COMMANDS, ...ROLE_COMMANDS };

const COMMANDS: ReadonlyMap<string, Command> = new Map(
  [
    AGGREGATE_COMMANDS,
    COLLECTION_COMMANDS,
    CONCERN_COMMANDS,
    DIAGNOSTIC_COMMANDS,
    EXPLAIN_COMMANDS,
    EXTENSION_COMMANDS,
    HANDSHAKE_COMMANDS,
    INDEX_COMMANDS,
    MAINTENANCE_COMMANDS,
    OPERATION_COMMANDS,
    PARAMETER_COMMANDS,
    PROFILE_COMMANDS,
    READ_COMMANDS,
    RENAME_COMMANDS,
    RANGE_COMMANDS,
    REPLICA_STATUS_COMMANDS,
    SELF_AUTHORIZING,
    SEARCH_INDEX_COMMANDS,
    SESSION_COMMANDS,
    TRAVELLING_COMMANDS,
    VALIDATE_COMMANDS,
  ].flatMap((commands) => Object.entries(commands)),
);
const ACTIONS: ReadonlyMap<string, Command> = new Map(Object.entries(CUSTOM_ACTIONS));

/** Commands of MongoDB that this server lacks. */
const UNSUPPORTED = new Set([
  ...['applyOps', 'compactStructuredEncryptionData', 'dropConnections'],
  ...['mapReduce', 'planCacheSetFilter', 'reIndex', 'replSetReconfig'],
  ...['replSetStepDown', 'reshardCollection', 'setClusterParameter', 'setDefaultRWConcern', 'setParameter'],
  ...['setUserWriteBlockMode', 'shutdown'],
]);

const GENERIC_FIELDS = new Set([
  ...['$db', 'lsid', 'txnNumber', 'startTransaction', 'autocommit', '$clusterTime', '$readPreference'],
  ...['readConcern', 'writeConcern', 'comment', 'maxTimeMS', 'apiVersion', 'apiStrict'],
  'apiDeprecationErrors',
]);
const RETRYABLE_READS = new Set(['aggregate', 'count', 'distinct', 'find']);
const READ_CONCERNS = ['local', 'available', 'majority', 'linearizable', 'snapshot'];
const OK = double(1);
const SIGNATURE = new RawDocument(encodeDocument(doc({ hash: new Binary(Buffer.alloc(20), 0), keyId: 0n })));

/** Answers a command from the wire. Never rejects: an error becomes the reply. */
export async function dispatch(
  services: Services,
  client: Client,
  body: Doc,
  payload?: Buffer,
  onBegin?: (operation: Operation) => void,
): Promise<Doc> {
  let running: Operation | undefined;
  let opid = 0;
  let unlist: (() => void) | undefined;
  try {
    const operation = new Operation(services, client, body);
    const { name, startedMs } = operation;
    const access = COMMANDS.get(name)?.access;
    if (access !== 'open' && !isSignedIn(services, client))
      throw new MongoError('Unauthorized', `Command ${name} requires authentication`);
    if (client.userId !== undefined && access !== 'open') {
      if (client.revision !== undefined) await services.nodes.awaitRevision(client.revision);
      if (isCommandName(name) && !Object.hasOwn(SELF_AUTHORIZING, name)) authorize(operation);
    }
    running = operation;
    operation.payload = payload;
    onBegin?.(operation);
    // Keep unauthenticated commands out of `currentOp`: they include the SASL exchange, which no other client
    // may see.
    if (access === 'open') services.activity.counters.command++;
    else opid = services.activity.begin(operation, access === 'write', operation.forwardedId);
    if (opid !== 0) unlist = listAsRunning(operation);
    if (opid !== 0 || (body.has('lsid') && isSignedIn(services, client)))
      services.activity.sessions.note(body.get('lsid'), startedMs);
    if (access === 'write' || body.has('pipeline') || name === 'commitTransaction')
      services.watermarks.hold(operation);
    const reply = await execute(operation);
    services.watermarks.release(operation);
    chargeComputation(operation);
    const spreading = access === 'open' ? undefined : services.nodes.spreadCatalog();
    if (spreading !== undefined) await spreading;
    noteIfSlow(operation, reply);
    if (opid !== 0) noteInProfile(operation, reply);
    client.lastRequest = statisticsOf(operation, reply);
    reply.set('ok', OK);
    // A command that touched no data must not move a causally consistent session to this region.
    if (operation.charge === 0 && isSecondary(services)) return reply;
    const time = operationTimeOf(operation);
    if (access !== 'open' && client.region === undefined) services.watermarks.show(timeOf(time));
    const clusterTime = new Map<string, Value>().set('clusterTime', time).set('signature', SIGNATURE);
    return reply.set('$clusterTime', clusterTime).set('operationTime', time);
  } catch (error) {
    if (running !== undefined) {
      services.watermarks.release(running);
      chargeComputation(running);
      noteIfSlow(running, undefined, error);
    }
    const isLateRead = running !== undefined && isEngineError(error, 'RequestTimeout') && mayRepeat(running);
    const failure = isLateRead ? new MongoError('HostUnreachable', 'A shard did not answer in time') : error;
    const reply = errorReply(failure, services, body);
    if (running !== undefined) client.lastRequest = statisticsOf(running, reply);
    if (running !== undefined && opid !== 0) noteInProfile(running, reply);
    return reply;
  } finally {
    unlist?.();
    services.activity.end(opid);
  }
}

/** Raises the command's charge to that of its computation, where the documents that it read cost less. */
function chargeComputation(operation: Operation): void {
  const { work } = operation.continued ?? operation;
  const due = Math.floor(work.computed - operation.charge);
  work.computed = 0;
  if (due <= 0) return;
  operation.charge += due;
  const path = work.queries[0]?.collection?.path;
  if (path !== undefined) payComputation(operation.services, path, due);
}

/** The time of the command's last change event if it wrote, and otherwise the node's time. */
function operationTimeOf(operation: Operation): Timestamp {
  const { name, body, database, services, written, client } = operation;
  // A region that has forwarded the command replies only with its writes, so the session's reads stay there.
  const { origin } = (client.region && findRegion(services.engine.account, client.region)) || operation;
  let time = 0;
  for (const one of written.values()) time = Math.max(time, one.time ?? 0);
  if (time === 0) {
    const container = body.get(name);
    const isNamed = typeof container === 'string' && COMMANDS.get(name)?.access === 'write';
    time = operation.timeAfter(isNamed ? services.catalog.findAny({ database, container }) : undefined);
  }
  return timestampFrom(seenTimestampOf(operation), time, origin);
}

/** Whether the command only reads and has time left, so that its driver may retry it or resume its stream. */
function mayRepeat({ name, body, remainingMs }: Operation): boolean {
  // The `maxTimeMS` of a `getMore` only limits its wait for new events.
  if (name === 'getMore') return true;
  const pipeline = body.get('pipeline');
  const last = Array.isArray(pipeline) ? pipeline.at(-1) : undefined;
  const writes = last instanceof Map && (last.has('$out') || last.has('$merge'));
  return RETRYABLE_READS.has(name) && !writes && remainingMs > 0;
}

export function needsSignIn(name: string): boolean {
  return COMMANDS.get(name)?.access !== 'open';
}

export function isSignedIn(services: Services, client: Client): boolean {
  if (client.isVouchedFor) return true;
  if (client.userId !== undefined) return rightsOf({ services, client }) !== undefined;
  return services.keys().some(({ key }) => key === client.key?.key);
}

/** Checks and runs the command of an authenticated client. */
export function execute(operation: Operation): Doc | Promise<Doc> {
  const { name, database, services } = operation;
  if (COMMANDS.get(name)?.access === 'open') return executeNow(operation);
  const parked = whileParked(operation);
  if (parked !== undefined) return parked.then(() => execute(operation));
  const awaited = awaitedWatermarkOf(operation);
  const reveal = (): Promise<unknown> | undefined => services.provisionals.reveal(database);
  const preparing = awaited
    ? services.watermarks.request(awaited.region, awaited.time).then(reveal)
    : reveal();
  return preparing === undefined ? executeNow(operation) : preparing.then(() => executeNow(operation));
}

function executeNow(operation: Operation): Doc | Promise<Doc> {
  if (operation.services.plainEngine === undefined) admitAsWhole(operation);
  const { name, body, services } = operation;
  const action = name === 'customAction' ? operation.string(name) : undefined;
  const listed = action === undefined ? COMMANDS.get(name) : ACTIONS.get(action);
  if (listed === undefined) {
    if (UNSUPPORTED.has(name)) throw unsupported(`The command ${name}`);
    throw new MongoError('CommandNotFound', `no such command: '${action ?? name}'`);
  }
  checkStrict(operation);
  const command = forNamespace(operation, body.has('let') ? withVariables(listed) : listed);
  if (command.fields !== 'any') operation.allow(command.fields ?? [], GENERIC_FIELDS);
  checkStableApi(operation, command);
  if (command.access === 'write') operation.requireWriteAccess();
  if (command.isTransactional && isSecondary(services)) checkSecondary(operation, command);
  markIfDecided(operation);
  const collected = applyReadConcern(operation);
  if (command.followsReadPreference) applyMaxStaleness(operation);
  const concern = writeConcernOf(operation);
  if (isSnapshotRead(operation)) return services.sessions.snapshots.run(operation, command);
  const hasSessionState = command.access !== 'open' && (body.has('txnNumber') || body.has('autocommit'));
  const { generation } = services.engine.account.fencing;
  const run = (): Doc | Promise<Doc> =>
    hasSessionState ? services.sessions.run(operation, command) : command.run(operation);
  let reply = collected === undefined ? run() : collectMajority(operation, collected).then(run);
  if (operation.decided !== undefined) reply = onceConfirmed(operation, reply);
  if (operation.readsMajority || name === 'getMore')
    reply = Promise.resolve(reply).then((done) => onceMajorityHolds(operation, done, generation));
  if (concern === undefined) return reply;
  // The regions that confirm the writes get their watermark meanwhile.
  const written = Promise.resolve(reply).then((done) => {
    services.watermarks.release(operation);
    services.watermarks.show(timeOf(operationTimeOf(operation)));
    return done;
  });
  return onceReplicated(operation, concern, written);
}

/**
 * The region and time of a causally consistent read, unless this region is known to have its session's
 * writes.
 */
function awaitedWatermarkOf(operation: Operation): { region: RegionRecord; time: HybridTime } | undefined {
  const { body, services } = operation;
  const concern = body.get('readConcern');
  const after = concern instanceof Map ? concern.get('afterClusterTime') : undefined;
  if (!(after instanceof Timestamp) || body.has('txnNumber')) return undefined;
  const { account, region: here } = services.engine;
  const [region, time] = [findRegion(account, regionOf(account, after) ?? here), timeOf(after)];
  const hasAllWrites = !account.multipleWriteRegions && !isSecondary(services);
  if (region === undefined || region.name === here || hasAllWrites) return undefined;
  // The home has all writes of the collection, whichever region the session has used before.
  const written = writtenPath(body);
  if (written !== undefined && services.forwarder?.homeOf(written) !== undefined) return undefined;
  // A write that the session's region has forwarded has waited for that region's earlier writes.
  if (written !== undefined && region.name === operation.client.region) return undefined;
  return services.watermarks.hasReached(region, time) ? undefined : { region, time };
}

function withVariables(command: Command): Command {
  return { ...command, run: (operation) => operation.prepareVariables().then(() => command.run(operation)) };
}

/** The command as it runs on `system.profile`, on the buckets of a time series, or on a capped collection. */
function forNamespace(operation: Operation, command: Command): Command {
  const { name, body, database, services } = operation;
  const onProfile = profileCommandOf(operation, command);
  if (onProfile !== undefined) return { ...command, run: onProfile };
  const container = body.get(name);
  if (typeof container !== 'string' || command.access === 'open') return command;
  const onBuckets = bucketCommandOf(operation);
  if (onBuckets !== undefined) return { ...command, run: onBuckets };
  const collection =
    command.access === 'write' ? services.catalog.findAny({ database, container }) : undefined;
  if (collection?.cap === undefined) return command;
  const run = async (): Promise<Doc> => {
    if (operation.transaction !== undefined)
      throw new MongoError(
        'OperationNotSupportedInTransaction',
        'A transaction cannot write to a capped collection',
      );
    const reply = await command.run(operation);
    await services.capped.trim(services, collection);
    return reply;
  };
  return { ...command, run };
}

function isSnapshotRead(operation: Operation): boolean {
  return operation.document('readConcern')?.get('level') === 'snapshot' && !operation.body.has('autocommit');
}

export function isSecondary({ engine: { account, region } }: Services): boolean {
  return !isWriteRegion(account, region);
}

/** These errors tell a driver that its view of the replica set is stale. */
function checkSecondary(operation: Operation, command: Command): void {
  if (command.access === 'write') throw new MongoError('NotWritablePrimary', 'not primary');
  const mode = operation.document('$readPreference')?.get('mode') ?? 'primary';
  if (command.followsReadPreference && mode === 'primary')
    throw new MongoError('NotPrimaryNoSecondaryOk', 'not primary and secondaryOk=false');
}

/** Returns the collection for which this region must first get the writes that a majority has, if any. */
function applyReadConcern(operation: Operation): ContainerPath | undefined {
  const concern = operation.nested('readConcern');
  if (concern === undefined) return undefined;
  const { account } = operation.services.engine;
  // `provenance` only tells where the concern came from.
  concern.string('provenance');
  const at = concern.value('atClusterTime');
  if (at !== undefined && !(at instanceof Timestamp)) concern.wrongType('atClusterTime', 'timestamp');
  const level = concern
    .allow(['level', 'afterClusterTime', 'atClusterTime', 'provenance'])
    .choice('level', READ_CONCERNS);
  if (concern.body.has('atClusterTime') && !isSnapshotRead(operation))
    throw new MongoError('InvalidOptions', 'atClusterTime needs the level snapshot, outside a transaction');
  if ((level === 'available' || level === 'linearizable') && operation.body.has('autocommit'))
    throw new MongoError(
      'InvalidOptions',
      "The readConcern level of a transaction must be 'local', 'majority' or 'snapshot'",
    );
  // As in MongoDB, a transaction gets this guarantee from the write concern of its commit.
  operation.readsMajority =
    level === 'majority' && !operation.body.has('autocommit') && !imitatesAzure(operation.services);
  // A decided command reads in its own region, whichever region the session has used before.
  if (operation.decided !== undefined) return undefined;
  const read = level === 'linearizable' ? namedPath(operation.body) : undefined;
  if (read !== undefined && operation.services.forwarder?.homeOf(read) !== undefined) {
    operation.readContext = { isSerial: true };
    // The shard that answers confirms only its own part of what was read.
    operation.readsMajority = account.shards !== undefined && needsMajority(account);
    return undefined;
  }
  if (level === 'available') operation.readContext = { consistency: 'Eventual' };
  if (level === 'linearizable' && account.regions.length > 1) {
    if (account.consistency.level === 'Strong' || imitatesAzure(operation.services))
      operation.readContext = { consistency: 'Strong' };
    else operation.readsMajority = true;
    if (operation.readsMajority) return read;
  }
  const after = concern.value('afterClusterTime');
  if (after === undefined || operation.body.has('txnNumber')) return undefined;
  if (!(after instanceof Timestamp)) concern.wrongType('afterClusterTime', 'timestamp');
  const servedBy = awaitedWatermarkOf(operation)?.region.name;
  if (servedBy !== undefined) operation.readContext = { ...operation.readContext, servedBy };
  return undefined;
}

/** Regions do not report their lag to drivers, so only the primary is known to meet `maxStalenessSeconds`. */
function applyMaxStaleness(operation: Operation): void {
  const seconds = operation.document('$readPreference')?.get('maxStalenessSeconds');
  if (!isNumeric(seconds) || toNumber(seconds) <= 0) return;
  operation.readContext = { servedBy: primaryRegion(operation), ...operation.readContext };
}

export function isCommandName(name: string): boolean {
  return COMMANDS.has(name) || name === 'customAction';
}
