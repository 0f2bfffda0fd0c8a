/**
 * The rules for an account's regions: which exist, which of them serve, and which one writes.
 *
 *              addRegion        admitRegion            beginRemoval           completeRemoval
 *   (nothing) ──────────► joining ────────► (serving) ────────────► leaving ────────────────► (nothing)
 *                          ▲   ▲                │                      │
 *              bringOnline │   └─ bringOnline ──│──────────────────────┘
 *                        offline ◄──────────────┘ takeOffline
 *
 * A failed removal leads back to where it began: `cancelRemoval` to serving, `bringOnline` to joining, and
 * `takeOffline` to offline.
 *
 * A single-write account changes its write region in steps, and no region accepts writes until the last.
 * The steps are `beginHandover` and `passHandover` if the old write region is healthy, or `takeOffline` if
 * it is lost; then `completeHandover`.
 *
 * A member of a Strong account's quorum set has every acknowledged write, with one exception: a write
 * region that has lost its disk and not caught up yet. So the successor must be in the set, or must
 * catch up with a member between a forced `beginHandover` and `takeOffline`.
 */

import { assert, unreachable } from '../../base/index.ts';
import { ORIGIN_MAX, type Origin } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { checkConsistencyPolicy } from '../consistency-policy.ts';
import type { AccountChange } from '../directory/account-change.ts';
import { demandSameCloud } from '../security/clouds.ts';
import { demandWithinFences } from '../security/geo-fence.ts';
import type { AccountState, Handover, RegionPhase, RegionRecord } from '../state.ts';
import { holdAllCommits } from '../topology/quorum.ts';
import { displayedRegionName, foldedRegionName, regionNameProblem } from '../topology/region-name.ts';
import {
  findRegion,
  hasAllAnswered,
  inOrder,
  servingRegions,
  withRole,
  writeRegions,
} from '../topology/region-roles.ts';
import { withWriter } from '../topology/writer-terms.ts';
import type { RegionCommand } from './command.ts';
import { allot, type Decision, step } from './decision.ts';
import { afterWriterLoss, takeOver } from './fencing.ts';
import { decideRole } from './role-commands.ts';

type Of<K extends RegionCommand['kind']> = Extract<RegionCommand, { kind: K }>;

export function decideRegions(state: AccountState, command: RegionCommand): Decision {
  const decided = decideByKind(state, command);
  const after = { ...state, ...decided.change.fields };
  const [writer] = state.regions;
  if (!state.multipleWriteRegions && writer?.phase === undefined && after.regions[0]?.name !== writer?.name) {
    assert(
      after.handover !== null && after.epoch > state.epoch,
      'I15: the write region changes only while writes pause, and a new epoch fences the old one',
    );
  }
  return decided;
}

function decideByKind(state: AccountState, command: RegionCommand): Decision {
  switch (command.kind) {
    case 'addRegion':
      return addRegion(state, command);
    case 'admitRegion':
      return admitRegion(state, command);
    case 'beginRemoval':
      return beginRemoval(state, command);
    case 'cancelRemoval':
      return cancelRemoval(state, command);
    case 'completeRemoval':
      return completeRemoval(state, command);
    case 'changePriorities':
      return changePriorities(state, command);
    case 'beginHandover':
      return beginHandover(state, command);
    case 'passHandover':
      return passHandover(state, command);
    case 'completeHandover':
      return completeHandover(state);
    case 'cancelHandover':
      return cancelHandover(state);
    case 'takeOver':
      return takeOver(state, command);
    case 'takeOffline':
      return takeOffline(state, command);
    case 'bringOnline':
      return bringOnline(state, command);
    case 'beginRoleChange':
    case 'completeRoleChange':
    case 'cancelRoleChange':
      return decideRole(state, command);
    case 'changeAutomaticFailover':
      return decision(state, { automaticFailover: command.isOn }, undefined);
    default:
      return unreachable(command);
  }
}

// --- membership ----------------------------------------------------------------------------------------

function addRegion(
  state: AccountState,
  { region, placesMax, role }: Of<'addRegion'>,
): Decision<RegionRecord> {
  const name = displayedRegionName(region);
  const problem = regionNameProblem(name);
  if (problem !== undefined) throw new DatabaseError('BadRequest', `${problem}.`);
  const twin = state.regions.find((one) => foldedRegionName(one.name) === foldedRegionName(name));
  if (twin !== undefined) {
    throw new DatabaseError('Conflict', `The account already has the region '${twin.name}'.`);
  }
  demandNoHandover(state);
  demandWithinFences(state.geoFences ?? [], [name]);
  demandSameCloud(
    state.regions.map((one) => one.name),
    [name],
  );
  checkBounds(state);
  const place = freePlace(state);
  if (placesMax !== undefined && place >= placesMax) {
    throw new DatabaseError('BadRequest', `The account has reached its limit of ${placesMax} regions.`);
  }
  const origin = allot(state.next.origin, ORIGIN_MAX);
  const result: RegionRecord = { name, origin, place, phase: 'joining', ...markOf(state, role) };
  const fields = {
    epoch: state.epoch + 1,
    regions: [...state.regions, result],
    next: { ...state.next, origin: origin + 1 },
  };
  return decision(state, fields, result);
}

/** The `role` field of a new region's record. */
function markOf(state: AccountState, role: RegionRecord['nextRole']): Pick<RegionRecord, 'role'> {
  if (role === undefined || role === (state.multipleWriteRegions ? 'read-write' : 'read')) return {};
  if (role === 'read-write' || !state.multipleWriteRegions)
    throw new DatabaseError('BadRequest', 'The account has a single write region.');
  return { role };
}

/** Refuses a further region if the staleness bounds are too small for it, unless they were already unsafe. */
function checkBounds({ consistency, multipleWriteRegions, regions }: AccountState): void {
  const check = (regionCount: number) =>
    checkConsistencyPolicy(consistency, { regionCount, multipleWriteRegions, isUnsafe: false });
  if (consistency.level !== 'BoundedStaleness' || isRefused(() => check(regions.length))) return;
  check(regions.length + 1);
}

function isRefused(check: () => unknown): boolean {
  try {
    check();
    return false;
  } catch {
    return true;
  }
}

function freePlace({ regions }: AccountState): number {
  const taken = new Set(regions.map(({ place }) => place));
  let place = 0;
  while (taken.has(place)) place++;
  return place;
}

function admitRegion(state: AccountState, { region, origin }: Of<'admitRegion'>): Decision<RegionRecord> {
  const record = demandRegion(state, region);
  if (record.origin !== origin) {
    throw new DatabaseError('Conflict', `The region '${region}' has been wiped or restored since.`);
  }
  // While the region caught up, another command may have admitted it, taken it offline or begun its removal.
  if (record.phase !== 'joining') return { change: step(state), result: record };
  // At Strong, the write region adds it to the quorum set later, once it keeps up.
  return moved(state, record, undefined);
}

function beginRemoval(state: AccountState, { region }: Of<'beginRemoval'>): Decision<RegionRecord> {
  const record = demandRegion(state, region);
  demandNoHandover(state);
  if (record.phase === 'leaving') return { change: step(state), result: record };
  if (record.phase === undefined) demandOthers(state, record, 'removed');
  if (!state.multipleWriteRegions && record === state.regions[0]) {
    throw new DatabaseError(
      'BadRequest',
      `Cannot remove the write region '${region}'; fail over to another region first.`,
    );
  }
  if (isLastWriter(state, record)) {
    throw new DatabaseError(
      'BadRequest',
      `Cannot remove '${region}', the last write region; give another region that role first.`,
    );
  }
  return moved(state, record, 'leaving');
}

/** The region has replicated all along, so it need not catch up as a joining one must. */
function cancelRemoval(
  state: AccountState,
  { region, priority }: Of<'cancelRemoval'>,
): Decision<RegionRecord> {
  const record = demandPhase(state, region, ['leaving']);
  const others = state.regions.filter((one) => one !== record);
  // The write region of a single-write account may have changed meanwhile, and must stay first.
  const place = Math.max(priority, state.multipleWriteRegions ? 0 : 1);
  return moved(state, record, undefined, others.toSpliced(place, 0, record));
}

function completeRemoval(state: AccountState, { region }: Of<'completeRemoval'>): Decision<undefined> {
  const record = demandPhase(state, region, ['leaving']);
  const { topology } = state;
  const isHub = topology.kind === 'star' && topology.hub === region;
  const fields = {
    epoch: state.epoch + 1,
    regions: state.regions.filter((one) => one !== record),
    retiredOrigins: [...state.retiredOrigins, record.origin],
    ...(isHub ? { topology: { kind: 'star' as const } } : {}),
  };
  return decision(state, fields, undefined);
}

// --- failover ------------------------------------------------------------------------------------------

function changePriorities(state: AccountState, { regions }: Of<'changePriorities'>): Decision<undefined> {
  demandNoHandover(state);
  const serving = servingRegions(state);
  const ordered = regions.flatMap((name) => serving.find((one) => one.name === name) ?? []);
  if (ordered.length !== regions.length || new Set(ordered).size !== serving.length) {
    const names = serving.map(({ name }) => name).join(', ');
    throw new DatabaseError(
      'BadRequest',
      `Failover priorities must name each of these regions once: ${names}.`,
    );
  }
  const isMoved = ordered[0] !== state.regions[0];
  if (isMoved && !state.multipleWriteRegions) {
    throw new DatabaseError('BadRequest', 'The write region must stay first. To change it, fail over.');
  }
  if (inOrder(ordered, state).some((one, place) => one !== ordered[place])) {
    throw new DatabaseError(
      'BadRequest',
      'Failover priorities must list the read-write regions first, and the read regions last.',
    );
  }
  const others = state.regions.filter(({ phase }) => phase !== undefined);
  // The epoch rises when the hub changes.
  const epoch = state.epoch + (isMoved ? 1 : 0);
  return decision(state, { regions: [...ordered, ...others], epoch }, undefined);
}

function beginHandover(state: AccountState, { to, isForced }: Of<'beginHandover'>): Decision {
  const successor = demandPhase(state, to, [undefined]);
  demandNoHandover(state);
  const [writer] = state.regions;
  if (state.multipleWriteRegions) {
    throw new DatabaseError('BadRequest', 'Failover needs an account with one write region.');
  }
  if (state.automaticFailover && !isForced) {
    throw new DatabaseError(
      'BadRequest',
      'A manual failover is refused while automatic failover is on; turn that off first.',
    );
  }
  if (writer === undefined || writer === successor) {
    throw new DatabaseError('BadRequest', `'${to}' is already the write region.`);
  }
  const handover = { from: writer.name, to };
  // A write region that knows of a due fence commits nothing. One that does not know is in the old epoch,
  // and gets no more reports from a region that has entered the new one.
  if (isForced)
    return decision(state, { handover, fencing: afterWriterLoss(state), epoch: state.epoch + 1 }, handover);
  demandKnowing(state, successor);
  return decision(state, { handover }, handover);
}

function passHandover(state: AccountState, { drained = [] }: Of<'passHandover'>): Decision<undefined> {
  const { to } = demandHandover(state, 'from');
  const successor = demandPhase(state, to, [undefined]);
  demandKnowing(state, successor);
  const others = state.regions.filter((one) => one !== successor);
  const writerTerms = withWriter(state, successor.origin, drained);
  // The new epoch fences the old write region: regions that know it refuse what that one still has in flight.
  return decision(
    state,
    { regions: [withRole(successor, 'read-write'), ...others], writerTerms, epoch: state.epoch + 1 },
    undefined,
  );
}

function completeHandover(state: AccountState): Decision<undefined> {
  demandHandover(state, 'to');
  return decision(state, { handover: null }, undefined);
}

function cancelHandover(state: AccountState): Decision<undefined> {
  demandHandover(state, 'from');
  return decision(state, { handover: null }, undefined);
}

/** The handover in progress, provided that the write region is currently its `from` or `to`, as given. */
function demandHandover({ handover, regions }: AccountState, writer: 'from' | 'to'): Handover {
  if (handover !== null && regions[0]?.name === handover[writer]) return handover;
  throw new DatabaseError('Conflict', 'No failover is in progress.');
}

function takeOffline(state: AccountState, command: Of<'takeOffline'>): Decision<RegionRecord> {
  // Other regions wait for a region whose removal failed as if it were serving, so it may be taken offline.
  const isWaitedFor = findRegion(state, command.region)?.isInterrupted === true;
  const record = demandPhase(state, command.region, isWaitedFor ? ['joining'] : [undefined, 'leaving']);
  demandOthers(state, record, 'taken offline');
  const isFirst = record === state.regions[0];
  if (state.multipleWriteRegions) return moved(withSuccessor(state, record, command), record, 'offline');
  if (!isFirst) return moved(state, record, 'offline');
  const successor = demandPhase(state, command.successor ?? '', [undefined]);
  if (successor === record) throw new DatabaseError('BadRequest', 'A region cannot succeed itself.');
  const joined = withCaughtUp(state, successor, command.caughtUpWith);
  demandKnowing(joined, successor);
  const { result, change } = moved(joined, record, 'offline');
  const others = (change.fields?.regions ?? []).filter((one) => one !== successor);
  const regions = [withRole(successor, 'read-write'), ...others];
  const handover = { from: record.name, to: successor.name };
  const fields = { ...change.fields, regions, handover, fencing: afterWriterLoss(state) };
  return { result, change: { ...change, fields } };
}

function isLastWriter(state: AccountState, region: RegionRecord): boolean {
  return writeRegions(state).every((one) => one === region);
}

/** A multi-write account that loses its last write region gives the role to a read region. */
function withSuccessor(state: AccountState, lost: RegionRecord, command: Of<'takeOffline'>): AccountState {
  if (!isLastWriter(state, lost)) return state;
  const next = servingRegions(state).find((one) => one !== lost);
  const successor = demandPhase(state, command.successor ?? next?.name ?? '', [undefined]);
  if (successor === lost) throw new DatabaseError('BadRequest', 'A region cannot succeed itself.');
  const regions = state.regions.map((one) => (one === successor ? withRole(one, 'read-write') : one));
  return { ...state, regions };
}

/** Adds the successor to the quorum set, if it has caught up with a member since commits stopped. */
function withCaughtUp(
  state: AccountState,
  { name, origin }: RegionRecord,
  sources: readonly Origin[] = [],
): AccountState {
  const { handover, quorum } = state;
  if (handover?.to !== name || !sources.includes(origin) || !holdAllCommits(state, sources)) return state;
  return { ...state, quorum: { ...quorum, origins: [...new Set([origin, ...quorum.origins])] } };
}

function bringOnline(state: AccountState, { region }: Of<'bringOnline'>): Decision<RegionRecord> {
  return moved(state, demandPhase(state, region, ['offline', 'leaving']), 'joining');
}

/** Only a region that has every acknowledged write may take over. */
function demandKnowing(state: AccountState, region: RegionRecord): void {
  if (hasAllAnswered(state, region)) return;
  const { name } = region;
  throw new DatabaseError(
    'Conflict',
    `The region '${name}' may lack acknowledged writes: it is not in the quorum set.`,
  );
}

// --- new origins, and the quorum set -------------------------------------------------------------------

/** Gives a region that lost its disk a new origin, and retires the old one. */
export function renewOrigin(state: AccountState, name: string): Decision<RegionRecord> {
  const region = demandRegion(state, name);
  const result = { ...region, origin: allot(state.next.origin, ORIGIN_MAX) };
  const fields = {
    epoch: state.epoch + 1,
    regions: state.regions.map((each) => (each === region ? result : each)),
    retiredOrigins: [...state.retiredOrigins, region.origin],
    quorum: renewedQuorum(state, region.origin, result.origin),
    ...(region === state.regions[0] ? { fencing: afterWriterLoss(state) } : {}),
    next: { ...state.next, origin: state.next.origin + 1 },
  };
  return decision(state, fields, result);
}

export function markWiped(
  state: AccountState,
  mark: { region: string; isWiped: boolean },
): Decision<undefined> {
  const others = (state.wiped ?? []).filter((name) => name !== mark.region);
  return decision(state, { wiped: mark.isWiped ? [...others, mark.region] : others }, undefined);
}

/**
 * How many origins a restore skips. They may have been assigned after the backup was made, and clients'
 * tokens can name their writes, so they count as retired. Each makes session tokens permanently a little
 * longer.
 */
const UNKNOWN_LIVES = 8;
/**
 * How many epochs a restore skips. Membership changes and merges after the backup may have raised the version
 * of session tokens, and clients keep the token with the higher version.
 */
const UNKNOWN_EPOCHS = 1_000_000_000;

/** Gives every region a new origin, after all were restored to one point in time. */
export function renewAllOrigins(state: AccountState): Decision<undefined> {
  const { regions, quorum, next } = state;
  const first = next.origin + UNKNOWN_LIVES;
  allot(first + regions.length - 1, ORIGIN_MAX);
  const unknown = Array.from({ length: UNKNOWN_LIVES }, (_, index) => next.origin + index);
  const fresh = new Map(regions.map(({ origin }, index) => [origin, first + index]));
  const renewed = (origin: Origin): Origin => fresh.get(origin) ?? origin;
  const fields = {
    epoch: state.epoch + UNKNOWN_EPOCHS,
    regions: regions.map((region) => ({ ...region, origin: renewed(region.origin) })),
    retiredOrigins: [...state.retiredOrigins, ...fresh.keys(), ...unknown],
    // Each member still has every write that was acknowledged by then.
    quorum: { epoch: quorum.epoch + 1, origins: quorum.origins.map(renewed) },
    next: { ...next, origin: first + regions.length },
  };
  return decision(state, fields, undefined);
}

/**
 * The write region stays in the quorum set, because nothing is acknowledged until it has caught up. Any other
 * region leaves the set until it keeps up again.
 */
function renewedQuorum({ regions, quorum }: AccountState, old: Origin, fresh: Origin) {
  const isWriter = regions[0]?.origin === old;
  const origins = quorum.origins.flatMap((origin) => (origin === old ? (isWriter ? [fresh] : []) : [origin]));
  return { epoch: quorum.epoch + 1, origins };
}

// --- common --------------------------------------------------------------------------------------------

function decision<R>(state: AccountState, fields: AccountChange['fields'], result: R): Decision<R> {
  return { change: { ...step(state), ...(fields === undefined ? {} : { fields }) }, result };
}

/** Moves a region to another phase, and updates the order of regions, the epoch and the quorum set. */
function moved(
  state: AccountState,
  record: RegionRecord,
  phase: RegionPhase | undefined,
  order = state.regions,
): Decision<RegionRecord> {
  const { phase: before, isInterrupted = before === undefined, ...bare } = record;
  const mark = isInterrupted && phase !== 'offline' ? { isInterrupted } : {};
  const result: RegionRecord = phase === undefined ? bare : { ...bare, phase, ...mark };
  const regions = inOrder(
    order.map((one) => (one === record ? result : one)),
    state,
  );
  const { quorum } = state;
  const isLeaving = phase !== undefined && quorum.origins.includes(record.origin);
  const origins = quorum.origins.filter((origin) => origin !== record.origin);
  const fields = {
    regions,
    // The epoch rises when the hub or the write region changes.
    epoch: state.epoch + (regions[0]?.origin === state.regions[0]?.origin ? 0 : 1),
    ...(isLeaving ? { quorum: { epoch: quorum.epoch + 1, origins } } : {}),
  };
  return decision(state, fields, result);
}

function demandRegion(state: AccountState, name: string): RegionRecord {
  const region = findRegion(state, name);
  if (region !== undefined) return region;
  throw new DatabaseError('NotFound', `The account has no region '${name}'.`);
}

function demandPhase(
  state: AccountState,
  name: string,
  phases: readonly (RegionPhase | undefined)[],
): RegionRecord {
  const region = demandRegion(state, name);
  if (phases.includes(region.phase)) return region;
  throw new DatabaseError('Conflict', `The region '${name}' is ${region.phase ?? 'online'}.`);
}

function demandOthers(state: AccountState, region: RegionRecord, what: string): void {
  if (servingRegions(state).some((one) => one !== region)) return;
  throw new DatabaseError('BadRequest', `'${region.name}' is the last region: it cannot be ${what}.`);
}

function demandNoHandover({ handover }: AccountState): void {
  if (handover === null) return;
  throw new DatabaseError(
    'Conflict',
    `A failover to '${handover.to}' is in progress; try again when it ends.`,
  );
}
