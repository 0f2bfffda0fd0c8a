/**
 * The rules for regions and failovers in an account with several shards (decision 151).
 *
 * Each shard can fail over alone, so it has its own write region, quorum set and fences, in a `ShardRecord`.
 * The rules themselves know nothing of shards. They are run on a shard's *account view*: an account state
 * with that shard's values in place of the account's. The resulting views (`seen`) are then turned back into
 * records. A command for the whole account runs on the account, and then on every view that it affects.
 */
import { isDeepStrictEqual } from 'node:util';
import { DatabaseError } from '../../errors/index.ts';
import { AccountView } from '../account-view.ts';
import type { Command } from '../commands/command.ts';
import { type Decision, step } from '../commands/decision.ts';
import { NO_FENCING } from '../commands/fencing.ts';
import type { AccountState } from '../state.ts';
import { wholeQuorum } from '../topology/quorum.ts';
import { findRegion, hasAllAnswered, servingRegions, writeRegions } from '../topology/region-roles.ts';
import { DEFAULT_LOG_GROUP, demandRoomInGroups, logGroupsOf } from './log-groups.ts';
import {
  SHARDS_MAX,
  shardCountOf,
  shardGoalOf,
  shardNumbers,
  shardRecord,
  shardState,
} from './shard-state.ts';

type Decide = (view: AccountView, command: Command) => Decision;
type Kinds = readonly Command['kind'][];

const HANDOVER_STEPS: Kinds = ['passHandover', 'completeHandover', 'cancelHandover'];
const FAILOVERS: Kinds = ['beginHandover', 'takeOffline'];
/** The commands that concern only the shard that sends them. */
export const SHARD_COMMANDS: Kinds = [
  ...FAILOVERS,
  ...HANDOVER_STEPS,
  'bringOnline',
  'admitRegion',
  'changeQuorum',
  'takeOver',
];

/** The command that a start or an import needs, if any. `wanted` is undefined unless a flag gives it. */
export function shardsToAdd(
  state: AccountState,
  wanted: number | undefined,
): Extract<Command, { kind: 'addShards' }> | undefined {
  const { restoredShards = 1 } = state;
  const count = wanted ?? restoredShards;
  return count > shardNumbers(state).length || restoredShards > 1 ? { kind: 'addShards', count } : undefined;
}

/** Adds empty shards, up to `count`. A restored account may choose to stay with one. */
export function addShards(
  state: AccountState,
  { count, isOnline, logGroups = [], keepers }: Extract<Command, { kind: 'addShards' }>,
): Decision<undefined> {
  if (isOnline && state.handover !== null) throw moving();
  if (shardGoalOf(state) < shardCountOf(state))
    throw new DatabaseError('Conflict', 'Shards are being removed; wait for that, or call it off.');
  const present = state.shards ?? [shardRecord(state, state.regions)];
  const chosen = state.restoredShards !== undefined && { restoredShards: 1 };
  if (count === present.length && (state.restoredShards ?? 1) > 1)
    return { change: { ...step(state), fields: { ...chosen } }, result: undefined };
  if (count <= present.length || count > SHARDS_MAX)
    throw new DatabaseError(
      'BadRequest',
      `The account can grow from ${present.length} to ${SHARDS_MAX} shards.`,
    );
  const quorum = wholeQuorum(state.regions, state.quorum.epoch);
  const added = state.retiredShards && { addedAt: state.revision + 1 };
  const empty = shardRecord({ ...state, ...added, quorum, fencing: NO_FENCING }, state.regions);
  const groups = Array.from(
    { length: count - present.length },
    (_, index) => logGroups[index] ?? DEFAULT_LOG_GROUP,
  );
  demandRoomInGroups([...logGroupsOf(state), ...groups]);
  const shards = [
    ...present,
    ...groups.map((logGroup) => (logGroup === DEFAULT_LOG_GROUP ? empty : { ...empty, logGroup })),
  ];
  return {
    change: { ...step(state), fields: { shards, ...chosen, ...(keepers && { keepers }) } },
    result: undefined,
  };
}

/** Shrinks a decision to the shard records that it changes. */
export function withShardEdits(state: AccountState, decision: Decision): Decision {
  const { change } = decision;
  if (change.fields?.shards === undefined) return decision;
  const { shards, ...fields } = change.fields;
  if (shards.length < shardCountOf(state)) return decision;
  const edits = [...shards.entries()].filter(
    ([shard, one]) => !isDeepStrictEqual(one, state.shards?.[shard]),
  );
  return { ...decision, change: { ...change, fields, shards: Object.fromEntries(edits) } };
}

/** Applies a command to one shard. */
export function decideInShard(
  state: AccountState,
  { shard, command }: Extract<Command, { kind: 'inShard' }>,
  decide: Decide,
): Decision {
  const seen = shardNumbers(state).map((number) => shardState(state, number));
  const own = seen[shard];
  if (own === undefined) throw new DatabaseError('NotFound', `The account has no shard ${shard}.`);
  if (state.handover !== null && [...FAILOVERS, ...HANDOVER_STEPS].includes(command.kind)) throw moving();
  const region = 'region' in command ? findRegion(state, command.region || '') : undefined;
  if (region?.phase !== undefined)
    throw new DatabaseError('Conflict', `The whole region '${region.name}' is ${region.phase}.`);
  const { change, result } = decide(new AccountView(own), command);
  seen[shard] = { ...own, ...change.fields };
  if (command.kind === 'takeOffline' && seen.every((one) => findRegion(one, command.region)?.phase))
    throw new DatabaseError(
      'Conflict',
      `This is the last shard of '${command.region}'; take the region offline.`,
    );
  const fields = fieldsOfShards(state, seen);
  demandWriters({ ...state, ...fields });
  return { change: { ...step(state), fields }, result };
}

/** Roles belong to the account, so a shard that is offline in all write regions could not name another. */
function demandWriters(state: AccountState): void {
  if (!state.multipleWriteRegions) return;
  const writers = writeRegions(state).filter(({ nextRole }) => nextRole !== 'read');
  const shard = state.shards?.findIndex(({ phases }) => writers.every(({ origin }) => phases[origin])) ?? -1;
  if (shard < 0) return;
  throw new DatabaseError(
    'Conflict',
    `Shard ${shard} would have no write region; give another region that role first.`,
  );
}

/** Applies a command to the account, and also to every shard if it changes what a `ShardRecord` holds. */
export function decideInAllShards(view: AccountView, command: Command, decide: Decide): Decision {
  const { state } = view;
  // A region sent this while the account had one shard.
  if (command.kind === 'changeQuorum' || command.kind === 'takeOver')
    return decideInShard(state, { kind: 'inShard', shard: 0, command }, decide);
  const { change, result } = decide(view, command);
  const { fields = {} } = change;
  const isLeaving = command.kind === 'takeOffline' || command.kind === 'beginRemoval';
  if (isLeaving || command.kind === 'beginRoleChange') demandWriters({ ...state, ...fields });
  const isShared = ['quorum', 'fencing', 'handover', 'consistency'].some((name) => name in fields);
  if ('shards' in fields || !(isLeaving || isShared)) return { change, result };
  const seen = shardNumbers(state).map((shard) => {
    const own = shardState(state, shard);
    if (own.handover !== null && FAILOVERS.includes(command.kind) && !endsForcedHandover(command, own))
      throw moving();
    const adapted = adapt(command, state, own);
    return adapted === undefined ? own : { ...own, ...decide(new AccountView(own), adapted).change.fields };
  });
  return {
    change: { ...change, fields: { ...fields, ...fieldsOfShards({ ...state, ...fields }, seen) } },
    result,
  };
}

/** The account's command for a shard that may have failed over; undefined if it does not apply. */
function adapt(command: Command, account: AccountState, own: AccountState): Command | undefined {
  if (HANDOVER_STEPS.includes(command.kind)) return own.handover === null ? undefined : command;
  const isAtHome = own.regions[0]?.name === account.regions[0]?.name;
  if (command.kind === 'beginWriteModeChange' && !isAtHome)
    throw new DatabaseError(
      'Conflict',
      `Shard ${own.shard} has a write region of its own; move it back first.`,
    );
  if (command.kind === 'beginHandover') return isAtHome ? command : undefined;
  if (command.kind !== 'takeOffline') return command;
  if (endsForcedHandover(command, own)) return command;
  const { region } = command;
  if (findRegion(own, region)?.phase !== findRegion(account, region)?.phase) return undefined;
  const fit = servingRegions(own).filter((one) => one.name !== region && hasAllAnswered(own, one));
  return { ...command, successor: (fit.find(({ name }) => name === command.successor) ?? fit[0])?.name };
}

function endsForcedHandover(command: Command, { handover }: AccountState): boolean {
  return (
    command.kind === 'takeOffline' && command.caughtUpWith !== undefined && handover?.from === command.region
  );
}

/** The account's quorum set has the regions that are in the sets of all shards. */
export function fieldsOfShards(
  account: AccountState,
  seen: readonly AccountState[],
): Required<Pick<AccountState, 'shards' | 'epoch' | 'quorum' | 'fencing'>> {
  const origins = account.regions
    .map(({ origin }) => origin)
    .filter((origin) => seen.every(({ quorum }) => quorum.origins.includes(origin)));
  return {
    shards: seen.map((one) => shardRecord(one, account.regions)),
    epoch: Math.max(account.epoch, ...seen.map(({ epoch }) => epoch)),
    quorum: { epoch: Math.max(...seen.map(({ quorum }) => quorum.epoch)), origins },
    fencing: NO_FENCING,
  };
}

function moving(): DatabaseError {
  return new DatabaseError('Conflict', 'A failover is in progress; try again when it ends.');
}
