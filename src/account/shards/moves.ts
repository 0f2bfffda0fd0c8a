/**
 * The directory's part in moving a range to another shard (decision 170). Every region reports each step:
 *
 *   copying   the target shard has nearly caught up with the source's log
 *   sealing   the source refuses the range's requests, and reports its last positions
 *   draining  the target has durably copied the writes of all regions
 *
 * The last report switches all partitions of the range. Until then the move can be aborted.
 */
import { type Origin, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { AccountView } from '../account-view.ts';
import { type Decision, find, step } from '../commands/decision.ts';
import { mustTakeOver } from '../commands/fencing.ts';
import { withChanges } from '../directory/account-change.ts';
import { DROPPED_DATABASE } from '../dropped-containers.ts';
import { isProbeContainer } from '../probe-container.ts';
import { changeOf, type ListedRange, lineagesOf, rangeById, rangeIdOf } from '../ranges.ts';
import type {
  AccountState,
  ContainerRecord,
  Fencing,
  MovePart,
  MoveRecord,
  PartitionRecord,
  Position,
} from '../state.ts';
import { isUnshardedCollection } from './homes.ts';
import { fencesOfPartitions, isShardDraining, shardOf, shardState } from './shard-state.ts';

export type MoveCommand =
  | {
      readonly kind: 'beginMove';
      readonly containerRid: string;
      readonly rangeId: string;
      readonly to: number;
      /** Keeps the balancer from moving the range again. */
      readonly isPinned?: boolean;
    }
  | {
      readonly kind: 'reportMove';
      readonly copy: PartitionNumber;
      readonly step: MoveRecord['step'];
      readonly origin: Origin;
      readonly sealedAt?: Position;
      /** One for each of `MoveRecord.others`. */
      readonly othersSealedAt?: readonly Position[];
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
  return moveOf(state, shard) !== undefined;
}

function fieldsOf(moves: readonly MoveRecord[]): Pick<AccountState, 'move' | 'moves'> {
  return { move: null, moves };
}

/** The partitions of the moving range, in key order. */
export function partsOf(move: MoveRecord): readonly MovePart[] {
  return [move, ...(move.others ?? [])];
}

/** The move whose range this shard must neither read nor write, because the move is about to end. */
export function sealingMove(state: AccountState): MoveRecord | undefined {
  const move = moveOf(state);
  return move && move.from === state.shard && move.step !== 'copying' ? move : undefined;
}

/** Whether the partition belongs to the range of `sealingMove`. */
export function isSealed(state: AccountState, partition: PartitionNumber): boolean {
  const move = sealingMove(state);
  return move !== undefined && partsOf(move).some(({ source }) => source === partition);
}

/** Whether an operator has chosen the range's shard. A merge with an unpinned range ends that. */
export function isPinnedRange({ placements }: ContainerRecord, { partitions }: ListedRange): boolean {
  return partitions.every(({ id }) => placements?.[id]?.isPinned);
}

/** Why a move cannot begin or continue at present. */
export function moveObstacle(
  state: AccountState,
  { containerRid, source, from, to }: Pick<MoveRecord, 'containerRid' | 'source' | 'from' | 'to'>,
): string | undefined {
  const container = state.containers[containerRid];
  const partition = container?.partitions.find(({ number }) => number === source);
  if (container === undefined || partition === undefined) return 'it is gone';
  if (container.databaseRid === DROPPED_DATABASE.rid) return 'it is gone';
  const range = rangeById(container, rangeIdOf(partition));
  const change = changeOf(container, range);
  if (change !== undefined) return `it is being ${change}`;
  const views = [shardState(state, from), shardState(state, to)] as const;
  for (const view of views) {
    const absent = view.regions.find(({ phase }) => phase !== undefined);
    if (absent !== undefined) return `the region '${absent.name}' is ${absent.phase}`;
    const isFailingOver = view.handover !== null || view.fencing.deposedAt !== undefined;
    if (isFailingOver || view.regions.some(({ origin }) => mustTakeOver(view, origin)))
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
  const kept = movesOf(next).filter(
    (move) => isSameAccount && isIntact(next, move) && moveObstacle(next, move) === undefined,
  );
  if (kept.length === movesOf(next).length) return decision;
  return { ...decision, change: { ...change, fields: { ...change.fields, ...fieldsOf(kept) } } };
}

/** False after a split of a merged range, which takes effect at once and changes no partition number. */
function isIntact({ containers }: AccountState, { containerRid, copy }: MoveRecord): boolean {
  return containers[containerRid]?.partitions.some((one) => rangeIdOf(one) === rangeIdOf(copy)) === true;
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
      fields: fieldsOf(moves.flatMap((one) => (one === move ? (next ?? []) : one))),
    },
    result: move,
  });
  if (command.kind === 'abortMove') return replaceBy(null);
  if (command.kind === 'extendMove') return replaceBy({ ...move, heartbeats: move.heartbeats + 1 });
  if (command.step !== move.step || move.ready.includes(command.origin))
    throw new DatabaseError('Conflict', 'The region has already reported this step.');
  const ready = [...move.ready, command.origin];
  const others = move.others?.map((part, place) => withSeal(part, command.othersSealedAt?.[place]));
  const reported = { ...withSeal(move, command.sealedAt), ...(others && { others }), ready };
  if (state.regions.some(({ origin }) => !ready.includes(origin))) return replaceBy(reported);
  const next = NEXT_STEP[move.step];
  if (next !== undefined) return replaceBy({ ...reported, step: next, ready: [] });
  const container = switched(find(state.containers, move.containerRid), move);
  const change = { ...replaceBy(null).change, containers: { put: [container] } };
  if (!isUnshardedCollection(container)) return { change, result: move };
  const put = [{ ...find(state.databases, container.databaseRid), shard: move.to }];
  return { change: { ...change, databases: { put } }, result: move };
}

function withSeal<P extends MovePart>(part: P, sealedAt: Position = []): P {
  return { ...part, goal: [...new VersionVector([...part.goal, ...sealedAt]).entries()] };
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
  if (isProbeContainer(container)) throw refusal('BadRequest', 'the prober keeps a container in each shard');
  if (isShardDraining(state, to)) throw refusal('Conflict', `shard ${to} is being removed`);
  const path = { containerRid, source: partition.number, from, to };
  const obstacle =
    isBusy(state, from) || isBusy(state, to) ? 'another move is in progress' : moveObstacle(state, path);
  if (obstacle !== undefined) throw refusal('Conflict', obstacle);

  const { partition: next } = state.next;
  const others = range.partitions.slice(1).map((other, place) => partOf(other, next + 1 + place));
  const move: MoveRecord = {
    ...path,
    ...partOf(partition, next),
    ...(others.length > 0 && { others }),
    isPinned,
    step: 'copying',
    ready: [],
    heartbeats: 0,
  };
  const fields = {
    ...fieldsOf([...movesOf(state), move]),
    next: { ...state.next, partition: next + range.partitions.length },
    shards: state.shards.with(to, { ...target, fencing: fencingOfTarget(state, container, move) }),
  };
  const put = [{ ...container, placements: container.placements ?? {} }];
  return { change: { ...step(state), fields, containers: { put } }, result: move };
}

function partOf(partition: PartitionRecord, number: PartitionNumber): MovePart {
  const { ancestors: _, ...kept } = partition;
  const copy = { ...kept, number, formerLineages: lineagesOf(partition) };
  return { source: partition.number, copy, goal: [] };
}

/** The copy needs the source's fences, and later fences must have a higher generation than those. */
function fencingOfTarget(state: AccountState, container: ContainerRecord, { from, to }: MoveRecord): Fencing {
  const [source, target] = [shardState(state, from).fencing, shardState(state, to).fencing];
  return {
    ...target,
    isDue: false,
    generation: Math.max(source.generation, target.generation),
    origins: [...new Set([...target.origins, ...source.origins])],
    fences: { ...target.fences, ...fencesOfPartitions(state, container) },
  };
}

function switched(container: ContainerRecord, move: MoveRecord): ContainerRecord {
  const copies = new Map(partsOf(move).map(({ source, copy }) => [source, copy]));
  const placed = [...copies.values()].map(({ id }) => [id, { shard: move.to, isPinned: move.isPinned }]);
  return {
    ...container,
    partitions: container.partitions.map((partition) => copies.get(partition.number) ?? partition),
    placements: { ...container.placements, ...Object.fromEntries(placed) },
  };
}
