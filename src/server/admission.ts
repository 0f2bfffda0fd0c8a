import { type AccountState, type Directory, findRegion, type RegionRecord } from '../account/index.ts';
import type { RegionStatus } from '../api/fault/index.ts';
import type { Origin } from '../causality/index.ts';
import type { Disk, Runtime } from '../runtime/index.ts';
import { sleep } from '../runtime/index.ts';
import { catchUp, needsCatchingUp } from './catching-up.ts';
import { caughtUpOrigin, markCaughtUp } from './region-files.ts';

/** What it takes to judge whether a region may answer clients. */
export interface AdmissionOptions {
  readonly runtime: Runtime;
  readonly directory: Directory;
  readonly marks: CaughtUpMarks;
  /** The last that is known of a running region, without waiting. */
  readonly latest: (region: string) => RegionStatus | undefined;
  readonly ask: (region: string) => Promise<RegionStatus | undefined>;
}

/** Which storage life of a region has learnt what the others knew when it began. Lost with the disk. */
export interface CaughtUpMarks {
  get(region: string): Promise<Origin | undefined>;
  set(region: string, origin: Origin): Promise<void>;
}

/** The marks as files beside the region's log. */
export function marksOn(disk: Disk, rootOf: (region: string) => string): CaughtUpMarks {
  return {
    get: (region) => caughtUpOrigin(disk, rootOf(region)),
    set: (region, origin) => markCaughtUp(disk, rootOf(region), origin),
  };
}

const POLL_MS = 50;

/**
 * Resolves when a running region may answer clients: at once, unless it began a new storage life, or is to
 * join the others, and has not learnt yet what they know. Then the account lists it, if it did not.
 * `isWanted`: false once the region was stopped meanwhile.
 * @throws DatabaseError `ServiceUnavailable` as `catchUp`, and what the directory refuses.
 */
export async function awaitAdmission(
  options: AdmissionOptions,
  region: string,
  isWanted: () => boolean,
): Promise<void> {
  const { runtime, directory, marks, latest, ask } = options;
  const isJoining = () => findRegion(directory.state, region)?.phase === 'joining';
  if (!isJoining() && !(await isIgnorant(options, region))) return;
  const learn = async () => {
    for (;;) {
      const others = directory.state.regions.map(({ name }) => name).filter((name) => name !== region);
      const elders = await eldersAmong(options, others);
      const answers = await Promise.all(others.map(ask));
      const hasAnswered = others.some((other, at) => elders.has(other) && answers[at] !== undefined);
      // The silence of those who know something is not the same as their knowing nothing. Where every region
      // has lost its disk there is nothing to be learnt.
      if (hasAnswered || elders.size === 0 || !isWanted()) return answers;
      await sleep(runtime, POLL_MS);
    }
  };
  await catchUp({
    runtime,
    own: () => latest(region),
    others: learn,
    epoch: () => directory.state.epoch,
    isWanted,
  });
  const { origin } = findRegion(directory.state, region) ?? {};
  if (origin === undefined) return;
  await marks.set(region, origin);
  if (isJoining()) await directory.execute({ kind: 'admitRegion', region, origin });
}

/** Those of whom one has to be heard: who has everything or, when no such region is left, anything. */
async function eldersAmong(options: AdmissionOptions, others: readonly string[]): Promise<Set<string>> {
  const { state } = options.directory;
  const elders: RegionRecord[] = [];
  for (const other of state.regions) {
    if (others.includes(other.name) && !(await isIgnorant(options, other.name))) elders.push(other);
  }
  const knowing = elders.filter((elder) => isKnowing(state, elder));
  return new Set((knowing.length > 0 ? knowing : elders).map(({ name }) => name));
}

/** Whether the region has everything that was ever answered, as far as the account's level promises it. */
function isKnowing({ consistency, quorum }: AccountState, { origin }: RegionRecord): boolean {
  return consistency.level !== 'Strong' || quorum.origins.includes(origin);
}

/** Whether the region's storage life is new, and has not caught up with the others yet. */
async function isIgnorant({ marks, directory }: AdmissionOptions, region: string): Promise<boolean> {
  if (!needsCatchingUp(directory.state, region)) return false;
  return findRegion(directory.state, region)?.origin !== (await marks.get(region));
}
