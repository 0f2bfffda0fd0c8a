/** Opens what a region keeps in its folder: its log, its store and its checkpoints. */

import type { AccountState } from '../account/index.ts';
import type { Settings } from '../base/index.ts';
import { memoryCap } from '../base/index.ts';
import { createFileBlobStore, type FileLog, LogDamagedError, openFileLog } from '../log/index.ts';
import { STORE_FORMAT } from '../partition/index.ts';
import { type Disk, damageMessage, type Runtime, retryWhenFull } from '../runtime/index.ts';
import { isShortage, openStore, type Store, StoreFailedError, setStoreAside } from '../store/index.ts';
import { originOf } from './account-facts.ts';
import type { LocalRegionOptions } from './local-region-options.ts';
import type { RegionDisk } from './region-media.ts';
import { rebuildLog } from './salvage/log-rebuild.ts';
import { checkpointFolder } from './storage/data-directory.ts';
import { DiskReserve } from './storage/disk-reserve.ts';
import { DiskSpace } from './storage/disk-space.ts';
import { demandKnownLog, type LogIdentity, noteKnownLog } from './storage/known-logs.ts';
import { REBUILDING } from './storage/store-recovery.ts';

const CHECKPOINT_BYTES = 16 << 20;
/** A round of checkpoints costs about a third of the CPU of the overwrites that pay for it. */
const BUSY_LOG_BYTES = 64 << 20;
/** Trimming frees whole segments, and two are allocated ahead. */
const SEGMENT_BYTES_MAX = 64 << 20;
/** On a disk with less room, a log frees its trimmed segments at once. */
const SPARES_ROOM_BYTES = 1 << 30;

/** For this long, damage to the newest group of a log that then crashes looks like a torn tail. */
const CONFIRM_AFTER_MS = 1000;

/** What one store may keep in memory. */
export interface StoreMemory {
  readonly cacheBytes: number;
}

/** @throws as `demandKnownLog` and `openFileLog`. */
export async function openRegionDisk(options: LocalRegionOptions): Promise<RegionDisk> {
  const { disk, paths, settings } = options;
  const checkpointBytes = settings?.checkpointBytes ?? CHECKPOINT_BYTES;
  const reserve = paths.data === undefined ? undefined : new DiskReserve(disk, paths.data);
  await reserve?.spend('start');
  const space = new DiskSpace({ ...options, reserve, directory: paths.root });
  options.media?.watchSpace?.(space);
  const log = options.media?.log ?? (await openOwnLog(options, space));
  await space.watch();
  // The room in a cluster's PostgreSQL is unknown.
  const isLogOnDisk = options.media === undefined || options.media.watchSpace !== undefined;
  const storage = {
    blobs: options.media?.blobs ?? createFileBlobStore(disk, checkpointFolder(paths.root)),
    checkpointBytes,
    repairsLog: isLogOnDisk,
    busyLogBytes: isLogOnDisk && settings?.checkpointBytes === undefined ? BUSY_LOG_BYTES : 0,
    keepsTwoCheckpoints: !isLogOnDisk,
    spreadsRounds: settings?.checkpointBytes === undefined,
    logKeepBytes: settings?.logKeepBytes,
    changeHistoryMinutes: settings?.changeHistoryMinutes,
    initialLogBytes: log.retention().usedBytes,
    space,
    logHealth: options.logHealth,
    offloader: options.offloader,
  };
  return { log, storage };
}

function openOwnLog(options: LocalRegionOptions, space: DiskSpace): Promise<FileLog> {
  const { paths, directory, region } = options;
  const known = { paths, origin: originOf(directory.state, region), shard: directory.state.shard ?? 0 };
  const repair = repairOf(options);
  return openRegionLog({ ...options, directory: paths.log, known, repair, space: () => space });
}

function repairOf({ paths, directory, region, logger }: LocalRegionOptions): LogRepairOptions {
  return {
    paths,
    state: directory.state,
    warn: (line) => logger.warn(`region ${region}: ${line}`, { region }),
  };
}

/** For damage in a sealed segment, which shows only after the log has opened. @throws as `rebuildLog`. */
export function rebuildOwnLog(options: LocalRegionOptions, damage: LogDamagedError): Promise<void> {
  return rebuild({ ...options, directory: options.paths.log }, repairOf(options), damage);
}

function rebuild(
  options: Omit<RegionLogOptions, 'space'>,
  repair: LogRepairOptions,
  damage: LogDamagedError,
): Promise<void> {
  const { runtime, disk } = options;
  return rebuildLog({ ...repair, runtime, disk }, fileLogOptions(options), repair.state, damage);
}

function fileLogOptions({ runtime, disk, directory, settings }: Omit<RegionLogOptions, 'space'>) {
  const segmentBytes = Math.min(settings?.checkpointBytes ?? CHECKPOINT_BYTES, SEGMENT_BYTES_MAX);
  return { runtime, disk, directory, segmentBytes, confirmAfterMs: CONFIRM_AFTER_MS };
}

/** What it takes to rebuild a damaged log from the other files of its shard. */
export interface LogRepairOptions {
  readonly paths: { readonly root: string; readonly log: string; readonly store: string };
  /** The shard's view of the account. */
  readonly state: AccountState;
  readonly warn: (line: string) => void;
}

interface RegionLogOptions {
  readonly runtime: Runtime;
  readonly disk: Disk;
  readonly directory: string;
  readonly settings?: Settings | undefined;
  readonly known?: LogIdentity | undefined;
  readonly repair?: LogRepairOptions | undefined;
  /** While this returns a DiskSpace, writes to a full disk wait for room. Otherwise they fail. */
  readonly space: () => DiskSpace | undefined;
}

/** @throws as `openFileLog` and `rebuildLog`, and for a `known` log as `demandKnownLog`. */
export async function openRegionLog(options: RegionLogOptions): Promise<FileLog> {
  const { disk, known, repair, space } = options;
  if (known !== undefined) await demandKnownLog(disk, known);
  const logOptions = {
    ...fileLogOptions(options),
    disk: retryWhenFull(disk, () => space()?.awaitRetry()),
    isDiskFull: () => space()?.isFull === true,
    hasRoomForSpares: () => space()?.hasRoomFor(SPARES_ROOM_BYTES) === true,
  };
  const log = await openFileLog(logOptions).catch(async (error: unknown) => {
    if (repair === undefined || !(error instanceof LogDamagedError)) throw error;
    await rebuild(options, repair, error);
    return openFileLog(logOptions);
  });
  try {
    if (known !== undefined) await noteKnownLog(disk, known);
  } catch (error) {
    await log.close();
    throw error;
  }
  return log;
}

/** A store that cannot be opened is set aside, and each partition is rebuilt when it opens. */
export async function openRegionStore(
  options: Pick<
    LocalRegionOptions,
    'runtime' | 'disk' | 'logger' | 'region' | 'regionsInProcess' | 'media'
  > & {
    readonly paths: { readonly store: string };
    /** Replaces the share that follows from `regionsInProcess`. */
    readonly memory?: StoreMemory;
  },
): Promise<Store> {
  if (options.media !== undefined) return options.media.openStore();
  const { runtime, disk, paths, logger, region } = options;
  const folder = { disk, directory: paths.store };
  const cacheBytes =
    options.memory?.cacheBytes ?? memoryCap('storeCache') / Math.max(1, options.regionsInProcess());
  const report = (line: string) => logger.info(`region ${region}: ${line}`, { region });
  const warn = (line: string) => logger.warn(`region ${region}: ${line}`, { region });
  const open = () => openStore({ ...folder, runtime, formatVersion: STORE_FORMAT, cacheBytes, report, warn });
  try {
    return await open();
  } catch (error) {
    if (!(error instanceof StoreFailedError) || isShortage(error)) throw error;
    const finding = `the store in ${paths.store} cannot be opened: ${error.message}`;
    warn(damageMessage(finding, await setStoreAside(folder), REBUILDING));
    return open();
  }
}
