import { type AccountState, findRegion } from '../account/index.ts';
import type { RegionStatus } from '../api/management/index.ts';
import { VersionVector } from '../causality/index.ts';
import { DatabaseError } from '../errors/index.ts';
import { type Runtime, sleep } from '../runtime/index.ts';

const POLL_MS = 20;
const SILENCE_POLL_MS = 50;
const ASK_AGAIN_MS = 5_000;

/** The version vectors of a region's partitions. */
export interface Progress {
  readonly partitions: readonly Pick<
    RegionStatus['partitions'][number],
    'container' | 'pkRangeId' | 'vector' | 'acceptedVector'
  >[];
}

/**
 * Whether the region's origin is newer than the account, because it joined later or was wiped. Such a region
 * must catch up with its peers before it may write.
 */
export function needsCatchingUp(state: AccountState, region: string): boolean {
  const record = findRegion(state, region);
  return record !== undefined && record.origin > state.foundingRegions.length;
}

export interface CatchingUp {
  readonly runtime: Runtime;
  /** The region's own progress; undefined if it is unknown now. */
  readonly own: () => Progress | undefined;
  /** The progress of the peers; undefined while a required one does not answer. */
  readonly others: () => Promise<readonly (Progress | undefined)[] | undefined>;
  /** The account's membership epoch. */
  readonly epoch: () => number;
  /** False once the region has been stopped. */
  readonly isWanted?: () => boolean;
}

/**
 * Waits until a region has all writes that its peers had when it asked them. Garbage collection in other
 * regions assumes that the causal context of its writes covers those.
 *
 * The goal is discarded when the membership changes, because a peer may have lost its disk and the only copy
 * of a write, and also when a range is split. An alternative goal is fetched periodically, because the only
 * region that has some write may have stopped answering.
 * @throws DatabaseError `ServiceUnavailable` if the region was stopped.
 */
export async function catchUp(options: CatchingUp): Promise<void> {
  const { runtime, own, others, epoch, isWanted = () => true } = options;
  let [askedIn, askedAtMs] = [epoch(), 0];
  // The first goal and the latest one: reaching either is enough.
  let goals: Map<string, VersionVector>[] = [];
  for (;;) {
    const status = own();
    const isOutdated = epoch() !== askedIn || goals.some((one) => status && hasOtherRanges(status, one));
    if (isOutdated) goals = [];
    if (goals.length === 0 || runtime.monotonicMs() - askedAtMs >= ASK_AGAIN_MS) {
      [askedIn, askedAtMs] = [epoch(), runtime.monotonicMs()];
      const answers = await others();
      if (answers !== undefined) goals = [...goals.slice(0, 1), goalsOf(answers)];
    }
    if (!isWanted())
      throw new DatabaseError('ServiceUnavailable', 'The region was stopped while it caught up.');
    if (goals.some((one) => isThere(status, one))) return;
    await sleep(runtime, goals.length === 0 ? SILENCE_POLL_MS : POLL_MS);
  }
}

/** Whether `other` reported ranges that `one` does not have, because they were split or deleted since. */
export function lacksRangesOf(one: Progress, other: Progress): boolean {
  return hasOtherRanges(one, goalsOf([other]));
}

/** Whether `one` has all that `other` had. */
export function hasAllOf(one: Progress, other: Progress): boolean {
  return isThere(one, goalsOf([other]));
}

function goalsOf(answers: readonly (Progress | undefined)[]): Map<string, VersionVector> {
  const goals = new Map<string, VersionVector>();
  for (const status of answers) {
    for (const { container, pkRangeId, vector } of status?.partitions ?? []) {
      const key = `${container} ${pkRangeId}`;
      const goal = goals.get(key) ?? new VersionVector();
      goal.join(new VersionVector(vector));
      goals.set(key, goal);
    }
  }
  return goals;
}

/** Whether a goal names a range that the region does not have, for example after a split. */
function hasOtherRanges({ partitions }: Progress, goals: ReadonlyMap<string, VersionVector>): boolean {
  const present = new Set(partitions.map(({ container, pkRangeId }) => `${container} ${pkRangeId}`));
  return [...goals.keys()].some((key) => !present.has(key));
}

function isThere(status: Progress | undefined, goals: ReadonlyMap<string, VersionVector>): boolean {
  if (status === undefined) return false;
  const vectors = new Map(
    status.partitions.map(({ container, pkRangeId, vector }) => [
      `${container} ${pkRangeId}`,
      new VersionVector(vector),
    ]),
  );
  for (const [key, goal] of goals) if (vectors.get(key)?.coversAll(goal) !== true) return false;
  return true;
}
