/**
 * The directory's part in moving a partition to another shard (decision 170). Every region reports each step:
 *
 *   copying   the target shard has nearly caught up with the source's log
 *   sealing   the source refuses the partition's requests, and reports its last position
 *   draining  the target has durably copied the writes of all regions
 *
 * The last report switches the partition. Until then the move can be aborted, and the source carries on.
 */
import { type Origin, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { AccountLookups, AccountView } from '../account-view.ts';
import { type Decision, find, step } from '../commands/decision.ts';
import { mustTakeOver } from '../commands/fencing.ts';
import { withChanges } from '../directory/account-change.ts';
import { hasFeature } from '../features.ts';
import { changeOf, type ListedRange, lineagesOf, rangeById, rangeIdOf } from '../ranges.ts';
import type { AccountState, ContainerRecord, Fencing, PartitionRecord } from '../state.ts';
import { homeShard, isUnshardedCollection } from './homes.ts';
import { fencesOfPartitions, shardOf, shardState } from './shard-state.ts';

type Position = readonly (readonly [Origin, number])[];

/** A move in progress. A shard takes part in at most one. */
export interface MoveRecord {
  readonly containerRid: string;
  /** The partition's number in the source shard. */
  readonly source: PartitionNumber;
  /** The partition as it will be in the target shard. Its number is new, and identifies the move. */
  readonly copy: PartitionRecord;
  readonly from: number;
  readonly to: number;
  readonly isPinned: boolean;
  readonly step: 'copying' | 'sealing' | 'draining';
  /** The regions that have completed the step. */
  readonly ready: readonly Origin[];
  /** The union of the sealed positions. */
  readonly goal: Position;
  /** How often a region has reported that it is still copying. */
  readonly heartbeats: number;
}

export type MoveCommand =
  | {
      readonly kind: 'beginMove';
      readonly containerRid: string;
      readonly rangeId: string;
      readonly to: number;
      /** Keeps the balancer from moving the partition again. */
      readonly isPinned?: boolean;
    }
  | {
      readonly kind: 'reportMove';
      readonly copy: PartitionNumber;
      readonly step: MoveRecord['step'];
      readonly origin: Origin;
      readonly sealedAt?: Position;
    }
  | { readonly kind: 'extendMove'; readonly copy: PartitionNumber }
  | { readonly kind: 'abortMove'; readonly copy: PartitionNumber };

const NEXT_STEP = { copying: 'sealing', sealing: 'draining', draining: undefined } as const;

const NO_MOVES: readonly MoveRecord[] = [];

/** The account's moves in progress. */
export function movesOf({ move, moves }: AccountState): readonly MoveRecord[] {
  return moves ?? (move ? [move] : NO_MOVES);
}

/** The move from or to a shard; by default, the shard with this view of the account. */
export function moveOf(state: AccountState, shard = state.shard): MoveRecord | undefined {
  for (const move of movesOf(state)) if (move.from === shard || move.to === shard) return move;
  return undefined;
}

/** Whether a move in progress keeps the shard from beginning another. */
export function isBusy(state: AccountState, shard: number): boolean {
  return hasFeature(state, 'shardGrowth') ? moveOf(state, shard) !== undefined : movesOf(state).length > 0;
}

function fieldsOf(state: AccountState, moves: readonly MoveRecord[]): Pick<AccountState, 'move' | 'moves'> {
  return hasFeature(state, 'shardGrowth') ? { move: null, moves } : { move: moves[0] ?? null };
}

/** The partition of this shard that must be neither read nor written, because its move is about to end. */
export function sealedPartition(state: AccountState): PartitionNumber | undefined {
  const move = moveOf(state);
  return move && move.from === state.shard && move.step !== 'copying' ? move.source : undefined;
}

/** Why a range must stay in its shard; undefined if it may move. */
export function whyImmovable(
  account: Pick<AccountLookups, 'offerFor'>,
  container: ContainerRecord,
  range: ListedRange,
): string | undefined {
  if (account.offerFor(container.rid) === undefined) return 'its container has no throughput of its own';
  if (container.definition.model?.api === 'mongo' && container.partitions.length > 1)
    return 'the ranges of a MongoDB collection stay together';
  return range.partitions.length > 1 ? 'it was merged; split it first' : undefined;
}

/** Why a move cannot begin or continue at present. */
export function moveObstacle(
  state: AccountState,
  { containerRid, source, from, to }: Pick<MoveRecord, 'containerRid' | 'source' | 'from' | 'to'>,
): string | undefined {
  const container = state.containers[containerRid];
  const partition = container?.partitions.find(({ number }) => number === source);
  if (container === undefined || container.dropped || partition === undefined) return 'it is gone';
  const change = changeOf(container, rangeById(container, rangeIdOf(partition)));
  if (change !== undefined) return `it is being ${change}`;
  const views = [shardState(state, from), shardState(state, to)] as const;
  for (const view of views) {
    const absent = view.regions.find(({ phase }) => phase !== undefined);
    if (absent !== undefined) return `the region '${absent.name}' is ${absent.phase}`;
    if (view.handover !== null || view.regions.some(({ origin }) => mustTakeOver(view, origin)))
      return 'a failover is in progress';
  }
  const isSameWriter = views[0].regions[0]?.name === views[1].regions[0]?.name;
  return isSameWriter ? undefined : 'the two shards have different write regions';
}

/** Failovers, membership changes, splits, merges and deletions never wait for a move: they abort it. */
export function abortingOvertakenMoves(state: AccountState, decision: Decision): Decision {
  if (movesOf(state).length === 0) return decision;
  const { change } = decision;
  const next = withChanges(state, [change]);
  const isSameAccount = next.epoch === state.epoch && next.consistency === state.consistency;
  const kept = movesOf(next).filter((move) => isSameAccount && moveObstacle(next, move) === undefined);
  if (kept.length === movesOf(next).length) return decision;
  return { ...decision, change: { ...change, fields: { ...change.fields, ...fieldsOf(next, kept) } } };
}

/** @throws DatabaseError `BadRequest` for an impossible move, `Conflict` for one that is not possible now. */
export function decideMove(view: AccountView, command: MoveCommand): Decision<MoveRecord> {
  if (command.kind === 'beginMove') return beginMove(view, command);
  const { state } = view;
  const moves = movesOf(state);
  const move = moves.find(({ copy }) => copy.number === command.copy);
  if (move === undefined) throw new DatabaseError('Conflict', 'The move has ended.');
  const replaceBy = (next: MoveRecord | null) => ({
    change: {
      ...step(state),
      fields: fieldsOf(
        state,
        moves.flatMap((one) => (one === move ? (next ?? []) : one)),
      ),
    },
    result: move,
  });
  if (command.kind === 'abortMove') return replaceBy(null);
  if (command.kind === 'extendMove') return replaceBy({ ...move, heartbeats: move.heartbeats + 1 });
  if (command.step !== move.step || move.ready.includes(command.origin))
    throw new DatabaseError('Conflict', 'The region has already reported this step.');
  const ready = [...move.ready, command.origin];
  const goal = [...new VersionVector([...move.goal, ...(command.sealedAt ?? [])]).entries()];
  if (state.regions.some(({ origin }) => !ready.includes(origin))) return replaceBy({ ...move, ready, goal });
  const next = NEXT_STEP[move.step];
  if (next !== undefined) return replaceBy({ ...move, step: next, ready: [], goal });
  const container = switched(find(state.containers, move.containerRid), move);
  const change = { ...replaceBy(null).change, containers: { put: [container] } };
  if (!isUnshardedCollection(container) || !hasFeature(state, 'jointCommits'))
    return { change, result: move };
  const put = [{ ...find(state.databases, container.databaseRid), shard: move.to }];
  return { change: { ...change, databases: { put } }, result: move };
}

function beginMove(
  view: AccountView,
  { containerRid, rangeId, to, isPinned = false }: Extract<MoveCommand, { kind: 'beginMove' }>,
): Decision<MoveRecord> {
  const { state } = view;
  const refusal = (code: 'BadRequest' | 'Conflict', reason: string) =>
    new DatabaseError(code, `The partition key range '${rangeId}' cannot be moved: ${reason}.`);
  const container = find(state.containers, containerRid);
  const range = rangeById(container, rangeId);
  const [partition] = range.partitions;
  const from = shardOf(container, partition);
  if (from === to) throw refusal('BadRequest', `it is already in shard ${to}`);
  const target = state.shards?.[to];
  if (state.shards === undefined || target === undefined)
    throw refusal('BadRequest', `the account has no shard ${to}`);
  const reason = whyImmovable(view, container, range) ?? whyBound(view, container, to);
  if (reason !== undefined) throw refusal('BadRequest', reason);
  const path = { containerRid, source: partition.number, from, to };
  const obstacle =
    isBusy(state, from) || isBusy(state, to) ? 'another move is in progress' : moveObstacle(state, path);
  if (obstacle !== undefined) throw refusal('Conflict', obstacle);

  const { ancestors: _, ...kept } = partition;
  const copy = { ...kept, number: state.next.partition, formerLineages: lineagesOf(partition) };
  const move: MoveRecord = { ...path, copy, isPinned, step: 'copying', ready: [], goal: [], heartbeats: 0 };
  const fields = {
    ...fieldsOf(state, [...movesOf(state), move]),
    next: { ...state.next, partition: copy.number + 1 },
    shards: state.shards.with(to, { ...target, fencing: fencingOfTarget(state, container, move) }),
  };
  const put = [{ ...container, placements: container.placements ?? {} }];
  return { change: { ...step(state), fields, containers: { put } }, result: move };
}

/** The database's other unsharded collections must follow, and those with shared throughput cannot. */
function whyBound(view: AccountView, container: ContainerRecord, to: number): string | undefined {
  if (!isUnshardedCollection(container)) return undefined;
  const group = view.containersOf(container.databaseRid).filter(isUnshardedCollection);
  const isBound = group.some(({ rid }) => view.offerFor(rid) === undefined);
  if (!isBound || homeShard(view.state, group) === to) return undefined;
  return 'it stays with the collections that share the throughput of its database';
}

/** The copy needs the source's fences, and later fences must have a higher generation than those. */
function fencingOfTarget(state: AccountState, container: ContainerRecord, { from, to }: MoveRecord): Fencing {
  const [source, target] = [shardState(state, from).fencing, shardState(state, to).fencing];
  return {
    isDue: false,
    generation: Math.max(source.generation, target.generation),
    origins: [...new Set([...target.origins, ...source.origins])],
    fences: { ...target.fences, ...fencesOfPartitions(state, container) },
  };
}

function switched(container: ContainerRecord, { source, copy, to, isPinned }: MoveRecord): ContainerRecord {
  return {
    ...container,
    partitions: container.partitions.map((partition) => (partition.number === source ? copy : partition)),
    placements: { ...container.placements, [copy.id]: { shard: to, isPinned } },
  };
}
