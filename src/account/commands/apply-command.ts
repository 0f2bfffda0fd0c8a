import { DatabaseError } from '../../errors/index.ts';
import {
  checkReplacement,
  checkResourceId,
  checkThroughput,
  containerRid,
  DEFAULT_THROUGHPUT,
  databaseRid,
  initialRanges,
  lastingFields,
  offerRid,
  RID_NUMBER_MAX,
  rangesNeeded,
  type Throughput,
  throughputMin,
  throughputRate,
} from '../../resource/index.ts';
import { type AccountLookups, AccountView, own } from '../account-view.ts';
import { checkConsistencyPolicy, keepsUnusedBounds } from '../consistency-policy.ts';
import { decideHome, type HomeCommand } from '../deciders/home-commands.ts';
import { decideTakeover, type TakeoverCommand } from '../deciders/takeovers.ts';
import { withTerms } from '../deciders/terms.ts';
import { withChanges } from '../directory/account-change.ts';
import { createProbeContainer } from '../probe-container.ts';
import { abortingOvertakenMoves, decideMove, type MoveCommand } from '../shards/moves.ts';
import { placeContainer } from '../shards/placement.ts';
import { decideResizing, isResizing, type Resizing } from '../shards/resizing.ts';
import { decideInAllShards, decideInShard, withShardEdits } from '../shards/shard-commands.ts';
import { sizingOffer } from '../shards/shared-throughput.ts';
import type {
  AccountState,
  ContainerRecord,
  DatabaseRecord,
  OfferRecord,
  PartitionRecord,
} from '../state.ts';
import { replaceQuorum } from '../topology/quorum.ts';
import { checkTopology } from '../topology/topology.ts';
import { accessRemovedWith, deleteAccess, putAccess } from './access.ts';
import { inheriting } from './account-history.ts';
import type { Command, CommandResult, RegionCommand } from './command.ts';
import { allot, checkMatch, type Decision, find, nameTaken, stamp, step } from './decision.ts';
import { reportFailover, withMovedHomes } from './failover-reports.ts';
import { decideFormerName, endDatabase, endNames, type FormerNameCommand, findLive } from './former-names.ts';
import { beginMerge, reportMerge } from './merges.ts';
import { keepingPast, moveRestoreWindow, type RestoreWindowCommand } from './past.ts';
import { decidePolicy } from './policies.ts';
import { decideRegions, markWiped, renewAllOrigins, renewOrigin } from './region-commands.ts';
import { renameContainer } from './rename-container.ts';
import { decideRestore, type RestoreCommand, staging, withStaged } from './restores.ts';
import { createScript, deleteScript, replaceScript } from './scripts.ts';
import { reportOnIndex, withoutIndex, withSource } from './secondary-indexes.ts';
import { checkServerless } from './serverless.ts';
import { beginSplit, finishSplit, holdSplit, reportSplit } from './splits.ts';
import { bucketsField } from './throughput-buckets.ts';
import { checkThroughputLimit } from './throughput-limit.ts';
import { decideTrim } from './trims.ts';
import { truncateContainer } from './truncate-container.ts';

/**
 * The rules of the account: which command is allowed in which state, and what it changes. They use no clock,
 * randomness or I/O, so every process that applies the same commands holds the same state.
 */

/** The most containers that may share the throughput of one database. */
const SHARED_CONTAINERS_MAX = 25;

/**
 * `nowMs` dates the change in the account's past.
 * @throws DatabaseError when the command is not allowed in the view's state.
 */
export function decide<C extends Command>(
  view: AccountView,
  command: C,
  nowMs: number = ('timeMs' in command && command.timeMs) || 0,
): Decision<CommandResult<C>> {
  const plain =
    view.state.shards === undefined ? decideAny(view, command) : decideInAllShards(view, command, decideAny);
  const decision = keepingPast(view.state, plain, nowMs);
  checkThroughputLimit(view.state, decision.change);
  checkServerless(view.state, decision.change);
  const isForced = command.kind === 'setHome' && command.isForced === true;
  const whole = abortingOvertakenMoves(view.state, withTerms(view.state, decision, isForced));
  return withMovedHomes(view.state, command, withShardEdits(view.state, whole)) as Decision<CommandResult<C>>;
}

function decideAny(view: AccountView, command: Command): Decision {
  switch (command.kind) {
    case 'createDatabase':
      return createDatabase(view, command);
    case 'replaceDatabase':
      return replaceDatabase(view.state, command);
    case 'deleteDatabase':
      return deleteDatabase(view, command);
    case 'createContainer':
      return createContainer(view, command);
    case 'replaceContainer':
      return replaceContainer(view.state, command);
    case 'renameContainer':
      return renameContainer(view, command);
    case 'deleteContainer':
      return deleteContainer(view, command);
    case 'createProbeContainer':
      return createProbeContainer(view.state, command);
    case 'changeRateLimiting':
      return {
        change: { ...step(view.state), fields: { [command.setting]: command.isOn } },
        result: undefined,
      };
    case 'enableFeatures':
      return { change: { ...step(view.state), fields: { features: command.features } }, result: undefined };
    case 'replaceOffer':
      return replaceOffer(view, command);
    case 'createScript':
      return createScript(view, command);
    case 'replaceScript':
      return replaceScript(view, command);
    case 'deleteScript':
      return deleteScript(view.state, command);
    case 'putAccess':
      return putAccess(view.state, command);
    case 'deleteAccess':
      return deleteAccess(view.state, command);
    case 'changeSecurity':
    case 'changeGeoFences':
    case 'changeThroughputLimit':
    case 'changeHistory':
    case 'changePerPartitionFailover':
    case 'beginWriteModeChange':
    case 'changeWriteMode':
      return decidePolicy(view.state, command);
    case 'reportFailover':
      return reportFailover(view.state, command.report);
    case 'markWiped':
      return markWiped(view.state, command);
    case 'renewOrigin':
      return renewOrigin(view.state, command.region);
    case 'renewAllOrigins':
      return renewAllOrigins(view.state);
    case 'changeQuorum':
      return changeQuorum(view.state, command);
    case 'changeConsistency':
      return changeConsistency(view.state, command);
    case 'changeTopology':
      return changeTopology(view.state, command);
    case 'beginSplit':
    case 'reportSplit':
    case 'holdSplit':
    case 'finishSplit':
      return decideSplit(view.state, command);
    case 'beginMerge':
    case 'reportMerge':
      return decideMerge(view, command);
    case 'announceTrim':
    case 'retractTrim':
      return decideTrim(view.state, command);
    default:
      return decideUpkeep(view, command);
  }
}

function decideUpkeep(
  view: AccountView,
  command:
    | Of<'inShard' | 'changeBalancing' | 'truncateContainer' | 'reportIndexBuild' | 'reportIndexGap'>
    | HomeCommand
    | TakeoverCommand
    | FormerNameCommand
    | RestoreCommand
    | RestoreWindowCommand
    | MoveCommand
    | RegionCommand
    | Resizing,
): Decision {
  if (isResizing(command)) return decideResizing(view.state, command);
  switch (command.kind) {
    case 'inShard':
      return decideInShard(view.state, command, decideAny);
    case 'changeBalancing':
      return { change: { ...step(view.state), fields: { balancing: command.isOn } }, result: undefined };
    case 'setHome':
    case 'setHomeNotice':
    case 'endHomeChange':
    case 'openTerm':
      return decideHome(view.state, command);
    case 'setAbsent':
    case 'endTakeover':
      return decideTakeover(view.state, command);
    case 'reportIndexBuild':
    case 'reportIndexGap':
      return reportOnIndex(view.state, command);
    case 'truncateContainer':
      return truncateContainer(view, command);
    case 'reportFormerName':
    case 'reportFormerNames':
    case 'keepDropped':
    case 'purgeDropped':
      return decideFormerName(view, command);
    case 'publishRestored':
    case 'discardRestored':
      return decideRestore(view, command);
    case 'moveRestoreWindow':
      return moveRestoreWindow(view.state, command);
    case 'beginMove':
    case 'reportMove':
    case 'extendMove':
    case 'abortMove':
      return decideMove(view, command);
    default:
      return decideRegions(view.state, command);
  }
}

/**
 * The view of the latest state that `applyCommand` returned, so that a series of commands reuses its indexes.
 */
const views = new WeakMap<AccountState, AccountView>();

/**
 * The state after the command, and the command's result. `state` itself does not change.
 * @throws DatabaseError when the command is not allowed in this state.
 */
export function applyCommand<C extends Command>(
  state: AccountState,
  command: C,
): { readonly state: AccountState; readonly result: CommandResult<C> } {
  const view = views.get(state) ?? new AccountView(state);
  const { change, result } = decide(view, command);
  const next = withChanges(state, [change]);
  views.delete(state);
  view.moveTo(next, change);
  views.set(next, view);
  return { state: next, result };
}

type Of<K extends Command['kind']> = Extract<Command, { kind: K }>;

function createDatabase(view: AccountView, command: Of<'createDatabase'>): Decision<DatabaseRecord> {
  const { state } = view;
  const id = checkResourceId(command.id);
  const existing = view.findDatabase(id);
  if (existing?.id === id) throw nameTaken();
  const rid = databaseRid(allot(state.next.database, RID_NUMBER_MAX));
  const result: DatabaseRecord = {
    id,
    rid,
    ...stamp(state, command),
    containersMade: 0,
    ...(command.model && { model: command.model }),
  };
  const offers = command.throughput === undefined ? [] : [newOffer(state, rid, command.throughput, command)];
  const next = {
    ...state.next,
    database: state.next.database + 1,
    offer: state.next.offer + offers.length,
  };
  return {
    change: { ...step(state), fields: { next }, databases: { put: [result] }, offers: { put: offers } },
    result,
  };
}

function replaceDatabase(state: AccountState, command: Of<'replaceDatabase'>): Decision<DatabaseRecord> {
  const old = find(state.databases, command.rid);
  checkMatch(old, command.ifMatch);
  const result: DatabaseRecord = { ...old, ...stamp(state, command), model: command.model };
  return { change: { ...step(state), databases: { put: [result] } }, result };
}

function deleteDatabase(view: AccountView, command: Of<'deleteDatabase'>): Decision<undefined> {
  const { state } = view;
  const database = find(state.databases, command.rid);
  checkMatch(database, command.ifMatch);
  const containers = view.containersOf(database.rid).map(({ rid }) => rid);
  if (command.ifEmpty && containers.length > 0)
    throw new DatabaseError('PreconditionFailed', 'The database has containers.');
  const isOfOtherApi = ({ definition }: ContainerRecord) => definition.model?.api !== 'mongo';
  if (command.isMongoDrop && view.containersOf(database.rid).some(isOfOtherApi))
    throw new DatabaseError('PreconditionFailed', 'The database has containers of another API.');
  const offers = [database.rid, ...containers].flatMap((rid) => view.offerFor(rid)?.rid ?? []);
  const edits = endNames(view, containers, command.timeMs);
  const change = {
    ...step(state),
    ...edits,
    ...(command.isMongoDrop && endDatabase(state, database.id, command.timeMs ?? 0, edits)),
    databases: { ...edits.databases, removed: [database.rid] },
    offers: { removed: offers },
    ...accessRemovedWith(state, database.rid),
  };
  return { change, result: undefined };
}

function createContainer(view: AccountView, command: Of<'createContainer'>): Decision<ContainerRecord> {
  const { state } = view;
  const definition = inheriting(state, command.definition);
  const database = own(state.databases, command.databaseRid);
  if (database === undefined) throw new DatabaseError('OwnerNotFound', 'Owner resource does not exist');
  if (view.findContainer(database.id, definition.id)?.definition.id === definition.id) throw nameTaken();
  const isShared = command.throughput === undefined && view.offerFor(database.rid) !== undefined;
  if (isShared) checkShared(view, database.rid);
  const throughput = command.throughput ?? (isShared || state.serverless ? undefined : DEFAULT_THROUGHPUT);
  const containersMade = allot(database.containersMade + 1, RID_NUMBER_MAX);
  const rid = containerRid(database.rid, containersMade);
  const ranges = initialRanges(definition.partitionKey, throughput && checkThroughput(throughput));
  const partitions = ranges.map(
    (range, index): PartitionRecord => ({
      id: String(index),
      number: state.next.partition + index,
      range,
      parents: [],
    }),
  );
  const offers = throughput === undefined ? [] : [newOffer(state, rid, throughput, command)];
  const put = withSource(view, {
    databaseRid: database.rid,
    rid,
    ...stamp(state, command),
    definition,
    partitions,
    ...(state.shards && { shards: placeContainer(view, command, ranges.length, isShared) }),
  });
  const next = {
    ...state.next,
    partition: state.next.partition + ranges.length,
    offer: state.next.offer + offers.length,
  };
  const change = {
    ...step(state),
    fields: { next },
    databases: { put: [{ ...database, containersMade }] },
    containers: { put },
    offers: { put: offers },
  };
  const decision = { change, result: put[0] };
  return command.isStaged ? staging(decision) : decision;
}

function checkShared(view: AccountView, database: string): void {
  const sharing = withStaged(view, database).filter(({ rid }) => view.offerFor(rid) === undefined).length;
  if (sharing < SHARED_CONTAINERS_MAX) return;
  throw new DatabaseError(
    'BadRequest',
    `The throughput of a database is shared by at most ${SHARED_CONTAINERS_MAX} containers; ` +
      'create this one with throughput of its own.',
  );
}

function replaceContainer(state: AccountState, command: Of<'replaceContainer'>): Decision<ContainerRecord> {
  const old = findLive(state, command.rid);
  checkMatch(old, command.ifMatch);
  // Inherited here and not by the caller, whose copy of the model may be stale.
  const model = command.definition.model ?? old.definition.model;
  const given = { ...command.definition, ...lastingFields(old.definition) };
  const definition = model === undefined ? inheriting(state, given) : { ...given, model };
  checkReplacement(old.definition, definition);
  const result: ContainerRecord = { ...old, ...stamp(state, command), definition };
  return { change: { ...step(state), containers: { put: [result] } }, result };
}

function deleteContainer(view: AccountView, command: Of<'deleteContainer'>): Decision<undefined> {
  const { state } = view;
  const container = find(state.containers, command.rid);
  checkMatch(container, command.ifMatch);
  const sources = withoutIndex(state, container);
  const edits = endNames(view, [container.rid], command.timeMs);
  const kept = (edits.containers?.put ?? []).map((one) =>
    command.isView && one.dropped ? { ...one, dropped: { ...one.dropped, isView: command.isView } } : one,
  );
  const containers = { ...edits.containers, put: [...kept, ...sources] };
  return { change: { ...step(state), ...edits, containers }, result: undefined };
}

function replaceOffer(view: AccountView, command: Of<'replaceOffer'>): Decision<OfferRecord> {
  const { state } = view;
  const old = find(state.offers, command.rid);
  checkMatch(old, command.ifMatch);
  const throughput = checkThroughput(command.throughput);
  const rate = throughputRate(throughput);
  const least = offerMinimum(view, old, { kind: throughput.kind, storedGb: command.storedGb ?? 0 });
  if (rate < least) {
    throw new DatabaseError(
      'BadRequest',
      `The throughput of this resource cannot be less than ${least}, not ${rate}.`,
    );
  }
  const result: OfferRecord = {
    ...old,
    ...stamp(state, command),
    throughput,
    ...bucketsField(state, old, command.buckets),
    maxThroughputEverProvisioned: Math.max(old.maxThroughputEverProvisioned, rate),
  };
  return { change: { ...step(state), offers: { put: [result] } }, result };
}

/** The lowest throughput to which the offer may be set, in request units per second. */
export function offerMinimum(
  view: Pick<AccountLookups, 'containersOf' | 'offerFor'>,
  offer: OfferRecord,
  { kind, storedGb = 0 }: { readonly kind: Throughput['kind']; readonly storedGb?: number },
): number {
  const sharing = view.containersOf(offer.resourceRid).filter(({ rid }) => view.offerFor(rid) === undefined);
  const highestEver = offer.maxThroughputEverProvisioned;
  return throughputMin(kind, { highestEver, storedGb, sharedBy: sharing.length });
}

function changeQuorum(state: AccountState, command: Of<'changeQuorum'>): Decision {
  const quorum = replaceQuorum(state, command.expectedEpoch, command.origins);
  return { change: { ...step(state), fields: { quorum } }, result: quorum };
}

function changeConsistency(state: AccountState, command: Of<'changeConsistency'>): Decision {
  const { regions, multipleWriteRegions } = state;
  const consistency = checkConsistencyPolicy(command.consistency, {
    regionCount: regions.length,
    multipleWriteRegions,
    isUnsafe: command.isUnsafe === true || keepsUnusedBounds(state.consistency, command.consistency),
  });
  // Below Strong the quorum set is not maintained. Restart it with the write region; others join as they
  // catch up.
  const quorum = { epoch: state.quorum.epoch + 1, origins: regions.slice(0, 1).map(({ origin }) => origin) };
  const isTurnedOn = consistency.level === 'Strong' && state.consistency.level !== 'Strong';
  // Below Strong a successor may lack acknowledged writes, so it must not fence them.
  const isCalledOff = state.fencing.isDue && consistency.level !== 'Strong';
  const fields = {
    consistency,
    ...(isTurnedOn ? { quorum } : {}),
    ...(isCalledOff ? { fencing: { ...state.fencing, isDue: false } } : {}),
  };
  return { change: { ...step(state), fields }, result: consistency };
}

function changeTopology(state: AccountState, command: Of<'changeTopology'>): Decision {
  const topology = checkTopology(command.topology, state.regions);
  return { change: { ...step(state), fields: { topology } }, result: topology };
}

function decideSplit(
  state: AccountState,
  command: Of<'beginSplit' | 'reportSplit' | 'holdSplit' | 'finishSplit'>,
): Decision<readonly string[] | ContainerRecord> {
  const old = find(state.containers, command.containerRid);
  const { rangeId } = command;
  if (command.kind === 'beginSplit') {
    const { container, into } = beginSplit(old, command, state.next.partition);
    const next = { ...state.next, partition: state.next.partition + into.length };
    return { change: { ...step(state), fields: { next }, containers: { put: [container] } }, result: into };
  }
  const result =
    command.kind === 'reportSplit'
      ? reportSplit(old, rangeId, { origin: command.origin, regions: state.regions })
      : command.kind === 'holdSplit'
        ? holdSplit(old, rangeId)
        : finishSplit(old, rangeId);
  return { change: { ...step(state), containers: { put: [result] } }, result };
}

function decideMerge(view: AccountView, command: Of<'beginMerge' | 'reportMerge'>): Decision {
  const { state } = view;
  const old = find(state.containers, command.containerRid);
  if (command.kind === 'reportMerge') {
    const put = [reportMerge(old, command, state)];
    return { change: { ...step(state), containers: { put } }, result: undefined };
  }
  const offer = sizingOffer(view, old);
  const rangesMin = offer === undefined ? 1 : rangesNeeded(throughputRate(offer.throughput));
  const { container, merge } = beginMerge(old, command.rangeId, { epoch: state.epoch, rangesMin });
  return { change: { ...step(state), containers: { put: [container] } }, result: merge };
}

function newOffer(
  state: AccountState,
  resourceRid: string,
  throughput: Throughput,
  command: { readonly timeMs: number },
): OfferRecord {
  return {
    rid: offerRid(allot(state.next.offer, RID_NUMBER_MAX)),
    ...stamp(state, command),
    resourceRid,
    throughput: checkThroughput(throughput),
    maxThroughputEverProvisioned: throughputRate(throughput),
  };
}
