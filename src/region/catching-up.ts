import { type AccountState, findRegion } from '../account/index.ts';
import type { RegionStatus } from '../api/management/index.ts';
import { VersionVector } from '../causality/index.ts';
import { DatabaseError } from '../errors/index.ts';
import { type Runtime, sleep } from '../runtime/index.ts';

const POLL_MS = 20;
const SILENCE_POLL_MS = 50;
const ASK_AGAIN_MS = 5_000;

/** How far a region has come. */
export type Progress = Pick<RegionStatus, 'partitions'>;

/**
 * Whether the region's storage life began after the account's: it has to learn what the others know before
 * it may write.
 */
export function needsCatchingUp(state: AccountState, region: string): boolean {
  const record = findRegion(state, region);
  return record !== undefined && record.origin > state.foundingRegions.length;
}

export interface CatchingUp {
  readonly runtime: Runtime;
  /** How far the region itself has come; undefined: not known now. */
  readonly own: () => Progress | undefined;
  /** Undefined while somebody is silent who has to be heard. */
  readonly others: () => Promise<readonly (Progress | undefined)[] | undefined>;
  /** The account's membership epoch. */
  readonly epoch: () => number;
  /** False once the region was stopped meanwhile. */
  readonly isWanted?: () => boolean;
}

/**
 * Waits until a region has everything that the others had when it asked: until then its writes could not
 * say what they have seen, and collection elsewhere relies on that they do. It asks again when the membership
 * changes meanwhile: one of those others may have lost its disk, and with it writes that nobody has any more.
 * So it does when a range is split. And now and then it asks what would do instead, since the only one to
 * have a write may have fallen silent.
 * @throws DatabaseError `ServiceUnavailable` when it was stopped.
 */
export async function catchUp(options: CatchingUp): Promise<void> {
  const { runtime, own, others, epoch, isWanted = () => true } = options;
  let [askedIn, askedAtMs] = [epoch(), 0];
  // The first and the latest: either will do.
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

/** Whether `other` told of ranges that `one` does not have: they were split since, or deleted. */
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

/** Ranges that others told of may have been split since. */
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
