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
  const { runtime, directory, marks, latest } = options;
  const isJoining = () => findRegion(directory.state, region)?.phase === 'joining';
  if (!isJoining() && !(await isIgnorant(options, region))) return;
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
 * What the region has to catch up with; undefined while somebody is silent who has to be heard. That is a
 * witness, which has everything, or else all that have anything: any may be the last to have a write.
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
        isElder: !(await isIgnorant(options, record.name)),
        status: await options.ask(record.name),
      })),
  );
  const isUninformed = others.some(
    ({ record, status }) => record.phase === undefined && (status?.revision ?? -1) < revision,
  );
  if (isUninformed && takesNewShare(state, region) && (await isIgnorant(options, region))) return undefined;
  const hasWitness = others.some(
    ({ record, isElder, status }) => isElder && isKnowing(state, record) && status !== undefined,
  );
  const counted = others.filter(({ record }) => !hasWitness || record.phase !== 'offline');
  const silent = counted.filter(({ status }) => status === undefined);
  const mustWait = vouchesAlone(state, region)
    ? silent.some(({ record }) => !hasWitness || record.phase === undefined)
    : silent.some(({ isElder }) => !hasWitness && isElder);
  return mustWait ? undefined : counted.flatMap(({ status }) => status ?? []);
}

/**
 * Whether the level rests on this region alone: no lease keeps it from showing what is stale, and a write of
 * its last life that turned up later would be concurrent with its new ones. It has to hear all that serve.
 */
function vouchesAlone({ consistency, multipleWriteRegions, regions }: AccountState, region: string): boolean {
  const needsLeases = consistency.level === 'Strong' || consistency.level === 'BoundedStaleness';
  return needsLeases && !multipleWriteRegions && regions[0]?.name === region;
}

/** Whether the region joins the write regions that share K. Every reader must know that first. */
function takesNewShare(state: AccountState, region: string): boolean {
  const isJoining = findRegion(state, region)?.phase === 'joining';
  return isJoining && state.consistency.level === 'BoundedStaleness' && isWriteRegion(state, region);
}

/** Whether another region can catch up with this one alone. */
function isKnowing(state: AccountState, region: RegionRecord): boolean {
  return region.phase === undefined && hasAllAnswered(state, region);
}

/** Whether the region's storage life is new, and has not caught up with the others yet. */
async function isIgnorant({ marks, directory }: AdmissionOptions, region: string): Promise<boolean> {
  if (!needsCatchingUp(directory.state, region)) return false;
  return findRegion(directory.state, region)?.origin !== (await marks.get(region));
}
