/**
 * Records which logs a region has created, so that a missing log is detected. A region that began a new log
 * under its old origin would serve no data, and reuse the counters of its dots.
 *
 * The record and the log's folder also count the log's starts, so that an older copy of the folder shows,
 * even if the region's other files are as old.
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

/** The log is valid, but lacks whatever was written after the copy was taken. */
export class OlderLogError extends LogDamagedError {}

/** A count is an empty file, whose name ends with it. So no damaged byte can change it. */
interface Count {
  readonly folder: string;
  readonly prefix: string;
}

/** The records lie outside the region's folder, which may be lost as a whole. */
const folderIn = (data: string) => `${data}/account/known-logs`;
const nameOf = ({ origin, shard }: LogIdentity) => `${origin}-${shard}`;

function countsOf(log: LogIdentity, data: string): { readonly own: Count; readonly recorded: Count } {
  return {
    own: { folder: log.paths.log, prefix: 'start-' },
    recorded: { folder: folderIn(data), prefix: `${nameOf(log)}.start-` },
  };
}

async function readCount(disk: Disk, { folder, prefix }: Count): Promise<number> {
  const names = (await disk.list(folder)).filter((name) => name.startsWith(prefix));
  return Math.max(0, ...names.map((name) => Number(name.slice(prefix.length)) || 0));
}

async function raiseCount(disk: Disk, count: Count, to: number): Promise<void> {
  const [from, path] = [await readCount(disk, count), `${count.folder}/${count.prefix}`];
  if (from > 0) await disk.rename(path + from, path + to);
  else await (await disk.open(path + to, 'create')).close();
  await disk.syncDirectory(count.folder);
}

async function isKnown(disk: Disk, log: LogIdentity): Promise<boolean> {
  const { data } = log.paths;
  return data !== undefined && (await disk.list(folderIn(data))).includes(nameOf(log));
}

/** @throws LogDamagedError if the log existed once and is gone, or is from before its last start. */
export async function demandKnownLog(disk: Disk, log: LogIdentity): Promise<void> {
  const { paths } = log;
  if (await hasFileLog(disk, paths.log)) return demandLastStart(disk, log);
  // An older directory has no such record. There too, a region's log precedes its other folders.
  const hasViews = (await disk.list(paths.root)).some((name) => name === 'store' || name === 'checkpoints');
  if (hasViews || (await isKnown(disk, log)))
    throw new LogDamagedError(`the log in ${paths.log} is missing; put it back unchanged if it was moved`);
}

async function demandLastStart(disk: Disk, log: LogIdentity): Promise<void> {
  if (log.paths.data === undefined) return;
  const { own, recorded } = countsOf(log, log.paths.data);
  if ((await readCount(disk, own)) < (await readCount(disk, recorded)))
    throw new OlderLogError(
      `the log in ${log.paths.log} is a copy from an earlier time, before its last start`,
    );
}

/** Records the log and its start; call it once the log is open. On a full disk, a later start does so. */
export async function noteKnownLog(disk: Disk, log: LogIdentity): Promise<void> {
  if (log.paths.data === undefined) return;
  const { own, recorded } = countsOf(log, log.paths.data);
  try {
    if (!(await isKnown(disk, log))) {
      await disk.makeDirectory(recorded.folder);
      await (await disk.open(`${recorded.folder}/${nameOf(log)}`, 'create')).close();
    }
    const starts = 1 + (await readCount(disk, own));
    // In this order, a crash never leaves the log behind its record.
    for (const count of [own, recorded]) await raiseCount(disk, count, starts);
  } catch (error) {
    if (!isDiskFull(error)) throw error;
  }
}
