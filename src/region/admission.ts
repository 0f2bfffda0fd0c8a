/**
 * Keeps a new or wiped region from serving clients until it has caught up with the other regions.
 *
 * Such a region starts empty, under a new *origin* (replica id). If it served at once, it would return stale
 * data, and its writes would not follow those whose merge state its peers have already dropped. So it asks
 * its peers for their positions, waits until replication has brought it that far, and leaves an *admission
 * mark* on its disk so that a restart need not wait again.
 */

import {
  type AccountState,
  type Directory,
  findRegion,
  hasAllAnswered,
  isWriteRegion,
  type RegionRecord,
} from '../account/index.ts';
import type { RegionStatus } from '../api/management/index.ts';
import type { Origin } from '../causality/index.ts';
import type { Disk, Runtime } from '../runtime/index.ts';
import { catchUp, needsCatchingUp } from './catching-up.ts';
import { caughtUpOrigin, markCaughtUp } from './region-files.ts';

/** The inputs for deciding whether a region may serve clients. */
export interface AdmissionOptions {
  readonly runtime: Runtime;
  readonly directory: Directory;
  readonly marks: CaughtUpMarks;
  /** The last known status of a running region. Does not wait. */
  readonly latest: (region: string) => RegionStatus | undefined;
  readonly ask: (region: string) => Promise<RegionStatus | undefined>;
}

/**
 * Records the origin under which a region has caught up with its peers. The mark is lost with the region's
 * disk.
 */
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

/**
 * Resolves when a running region may serve clients. A region that is joining, or that has a new origin after
 * a wipe, must first catch up with its peers; any other is admitted at once. A joining region is then added
 * to the account's serving regions. `isWanted` returns false once the region has been stopped.
 * @throws DatabaseError `ServiceUnavailable` as `catchUp`, and the directory's errors.
 */
export async function awaitAdmission(
  options: AdmissionOptions,
  region: string,
  isWanted: () => boolean,
): Promise<void> {
  const { runtime, directory, marks, latest } = options;
  const isJoining = () => findRegion(directory.state, region)?.phase === 'joining';
  if (!isJoining() && !(await hasYetToCatchUp(options, region))) return;
  const { origin } = findRegion(directory.state, region) ?? {};
  const { revision } = directory.state;
  await catchUp({
    runtime,
    own: () => latest(region),
    others: () => hearOthers(options, region, revision),
    epoch: () => directory.state.epoch,
    isWanted,
  });
  if (origin === undefined || findRegion(directory.state, region)?.origin !== origin) return;
  await marks.set(region, origin);
  if (isJoining()) await directory.execute({ kind: 'admitRegion', region, origin });
}

/**
 * The statuses that the region must catch up with; undefined while a required region does not answer.
 * Required is either one witness, which has every acknowledged write, or else every region that has data,
 * because any of them may hold the last copy of a write.
 */
async function hearOthers(
  options: AdmissionOptions,
  region: string,
  revision: number,
): Promise<RegionStatus[] | undefined> {
  const { state } = options.directory;
  const others = await Promise.all(
    state.regions
      .filter(({ name }) => name !== region)
      .map(async (record) => ({
        record,
        isCaughtUp: !(await hasYetToCatchUp(options, record.name)),
        status: await options.ask(record.name),
      })),
  );
  const isUninformed = others.some(
    ({ record, status }) => record.phase === undefined && (status?.revision ?? -1) < revision,
  );
  if (isUninformed && takesNewShare(state, region) && (await hasYetToCatchUp(options, region)))
    return undefined;
  const hasWitness = others.some(
    ({ record, isCaughtUp, status }) => isCaughtUp && isWitness(state, record) && status !== undefined,
  );
  const counted = others.filter(({ record }) => !hasWitness || record.phase !== 'offline');
  const silent = counted.filter(({ status }) => status === undefined);
  const mustWait = isOnlyLeaseGiver(state, region)
    ? silent.some(({ record }) => !hasWitness || record.phase === undefined)
    : silent.some(({ isCaughtUp }) => !hasWitness && isCaughtUp);
  return mustWait ? undefined : counted.flatMap(({ status }) => status ?? []);
}

/**
 * Whether the region is the only write region at Strong or BoundedStaleness. It must then catch up with every
 * serving region: no lease stops it from serving stale data, and a write of its former origin that arrived
 * later would be concurrent with its new writes.
 */
function isOnlyLeaseGiver(
  { consistency, multipleWriteRegions, regions }: AccountState,
  region: string,
): boolean {
  const needsLeases = consistency.level === 'Strong' || consistency.level === 'BoundedStaleness';
  return needsLeases && !multipleWriteRegions && regions[0]?.name === region;
}

/**
 * Whether the region joins the write regions that share the staleness bound K. Every reader must know that
 * first.
 */
function takesNewShare(state: AccountState, region: string): boolean {
  const isJoining = findRegion(state, region)?.phase === 'joining';
  return isJoining && state.consistency.level === 'BoundedStaleness' && isWriteRegion(state, region);
}

/** Whether the region is a witness: catching up with it alone is enough. */
function isWitness(state: AccountState, region: RegionRecord): boolean {
  return region.phase === undefined && hasAllAnswered(state, region);
}

/** Whether the region has a new origin, and has not yet caught up with its peers under it. */
async function hasYetToCatchUp({ marks, directory }: AdmissionOptions, region: string): Promise<boolean> {
  if (!needsCatchingUp(directory.state, region)) return false;
  return findRegion(directory.state, region)?.origin !== (await marks.get(region));
}
