/**
 * Fencing keeps Strong linearizable when the write region is lost (decision 073). Its successor records its
 * own position before it writes, and every write beyond that position is cancelled in all regions.
 *
 * A *failover fence* cancels the writes of one origin (a region's replica id) in one key range, from the
 * counter `after` on. It is *open* while it has no end. It is closed, at `until`, when that origin becomes
 * the write region again, so that its new writes count.
 */
import { type Origin, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { Fence } from '../../merge/index.ts';
import type { EpkRange } from '../../resource/index.ts';
import type { AccountState, Fencing } from '../state.ts';
import { type Decision, step } from './decision.ts';

/** The fencing state of an account that never lost a write region at Strong. */
export const NO_FENCING: Fencing = { isDue: false, generation: 0, origins: [], fences: {} };

/** The fencing state after the write region was taken offline or lost its disk. */
export function afterWriterLoss({ consistency, fencing }: AccountState): Fencing {
  return consistency.level === 'Strong' ? { ...fencing, isDue: true } : fencing;
}

/** Whether `origin` is the write region, and must execute `takeOver` before it writes. */
export function mustTakeOver({ fencing, regions }: AccountState, origin: Origin): boolean {
  return (fencing.isDue || fencing.origins.includes(origin)) && regions[0]?.origin === origin;
}

/** Closes the write region's own fences and, if its predecessor was lost, fences all other origins. */
export function takeOver(
  state: AccountState,
  { origin, epoch, positions }: TakeOverCommand,
): Decision<undefined> {
  if (epoch !== state.epoch || !mustTakeOver(state, origin)) {
    throw new DatabaseError('Conflict', 'The account has changed since the region began to take over.');
  }
  const { isDue } = state.fencing;
  const generation = state.fencing.generation + (isDue ? 1 : 0);
  const all = [...state.regions.map((region) => region.origin), ...state.retiredOrigins];
  const origins = (isDue ? all : state.fencing.origins).filter((other) => other !== origin);
  const fences: Record<number, Fence[]> = {};
  for (const position of positions) {
    const { family, range } = position;
    const known = fencesWithin(state.fencing.fences[family] ?? [], range);
    const closed = closeFences(known, origin, position);
    const next = isDue ? openFences(closed, origins, position, generation) : closed;
    fences[family] = [...(fences[family] ?? []), ...next];
  }
  // Replication sessions end with the epoch, so a region learns the fences before any later write or commit.
  const fields = {
    epoch: epoch + 1,
    fencing: { ...state.fencing, isDue: false, generation, origins, fences },
  };
  return { change: { ...step(state), fields }, result: undefined };
}

/** Partitions are only ever split, so a fence covers all of a later range or none of it. */
export function fencesWithin(fences: readonly Fence[], range: EpkRange): Fence[] {
  return fences
    .filter((fence) => fence.range.min <= range.min && range.max <= fence.range.max)
    .map((fence) => ({ ...fence, range }));
}

function closeFences(fences: readonly Fence[], origin: Origin, { vector }: RangePosition): Fence[] {
  const until = new VersionVector(vector).get(origin);
  return fences.flatMap((fence) => {
    if (!isOpenFor(fence, origin)) return [fence];
    return until > fence.after ? [{ ...fence, until }] : [];
  });
}

/** An open fence moves back when this successor has fewer of the origin's writes than the last one had. */
function openFences(
  fences: readonly Fence[],
  origins: readonly Origin[],
  { range, vector }: RangePosition,
  generation: number,
): Fence[] {
  const position = new VersionVector(vector);
  const opened = origins.map((origin) => {
    const after = position.get(origin);
    const known = fences.find((fence) => isOpenFor(fence, origin));
    return known !== undefined && known.after <= after ? known : { origin, range, after, generation };
  });
  return [...fences.filter(({ until, isOfTakeover }) => until !== undefined || isOfTakeover), ...opened];
}

function isOpenFor(fence: Fence, origin: Origin): boolean {
  return fence.origin === origin && fence.until === undefined && !fence.isOfTakeover;
}

/** A region's durable writes in one partition. */
export interface RangePosition {
  /** The number of the partition's oldest ancestor, or its own. */
  readonly family: PartitionNumber;
  readonly range: EpkRange;
  readonly vector: readonly (readonly [Origin, number])[];
}

/** The write region records its position in every partition before its first write. */
export interface TakeOverCommand {
  readonly kind: 'takeOver';
  readonly origin: Origin;
  /** The membership epoch in which it read the positions. */
  readonly epoch: number;
  readonly positions: readonly RangePosition[];
}
