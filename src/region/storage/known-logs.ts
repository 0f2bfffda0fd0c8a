/**
 * Records which logs a region has created, so that a missing log is detected. A region that began a new log
 * under its old origin would serve no data, and reuse the counters of its dots.
 */
import type { Origin } from '../../causality/index.ts';
import { hasFileLog, LogDamagedError } from '../../log/index.ts';
import { type Disk, isDiskFull } from '../../runtime/index.ts';

/** The log of one shard under one origin of a region. */
export interface LogIdentity {
  readonly paths: { readonly root: string; readonly log: string; readonly data?: string };
  readonly origin: Origin;
  readonly shard: number;
}

/** The records lie outside the region's folder, which may be lost as a whole. */
const folderIn = (data: string) => `${data}/account/known-logs`;
const nameOf = ({ origin, shard }: LogIdentity) => `${origin}-${shard}`;

async function isKnown(disk: Disk, log: LogIdentity): Promise<boolean> {
  const { data } = log.paths;
  return data !== undefined && (await disk.list(folderIn(data))).includes(nameOf(log));
}

/** @throws LogDamagedError if the log existed once, and is gone. */
export async function demandKnownLog(disk: Disk, log: LogIdentity): Promise<void> {
  const { paths } = log;
  if (await hasFileLog(disk, paths.log)) return;
  // An older directory has no such record. There too, a region's log precedes its other folders.
  const hasViews = (await disk.list(paths.root)).some((name) => name === 'store' || name === 'checkpoints');
  if (hasViews || (await isKnown(disk, log)))
    throw new LogDamagedError(`the log in ${paths.log} is missing; put it back unchanged if it was moved`);
}

/** Records the log; call it once the log exists. On a full disk, a later start records it. */
export async function noteKnownLog(disk: Disk, log: LogIdentity): Promise<void> {
  if (log.paths.data === undefined || (await isKnown(disk, log))) return;
  const folder = folderIn(log.paths.data);
  try {
    await disk.makeDirectory(folder);
    await (await disk.open(`${folder}/${nameOf(log)}`, 'create')).close();
    await disk.syncDirectory(folder);
  } catch (error) {
    if (!isDiskFull(error)) throw error;
  }
}
