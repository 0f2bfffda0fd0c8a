import { createHash } from 'node:crypto';
import { DIRECTORY_PARTITION } from '../../account/index.ts';
import { assert } from '../../base/index.ts';
import {
  CopiesDifferError,
  hasFileLog,
  type Log,
  LogDamagedError,
  LogLockedError,
  openMirroredLog,
} from '../../log/index.ts';
import type { Disk, Runtime } from '../../runtime/index.ts';
import { demandMigrationRoom } from '../../store/index.ts';
import { DiskReserve } from './disk-reserve.ts';

/**
 * The layout of a server's data directory:
 *
 *   format              version of this layout
 *   account/            log of the embedded directory; its lock guards the whole data directory
 *   account/known-logs  empty files that name each log of a region, and count its starts
 *   account-copy/       the second copy of the account's log
 *   salvaged/           the items that `orrery salvage` found outside any container
 *   *.reserve           space for a start and for deletions on a full disk
 *   service/            the resource provider's state and the audit log
 *   tenants/<id>/       a data directory for each further account
 *   tls/                the development certificate authority, its key and the server's certificate
 *   regions/<name>/log    the region's partition logs
 *   regions/<name>/checkpoints  what was trimmed from the logs
 *   regions/<name>/store  items and indexes, rebuilt from the log; may be deleted at any time
 */
export class DataDirectory {
  readonly path: string;
  readonly #disk: Disk;
  #format: number;

  private constructor(path: string, disk: Disk, format: number) {
    this.#format = format;
    this.path = path;
    this.#disk = disk;
  }

  /**
   * The account's log is to be opened next.
   * @throws DataDirectoryError when a newer version wrote the directory, or the account's log is gone.
   */
  static async open(disk: Disk, path: string): Promise<DataDirectory> {
    await disk.makeDirectory(path);
    if ((await disk.list(path)).includes(RESTORING))
      throw new DataDirectoryError(`the restore into ${path} has not finished; run it again`);
    await new DiskReserve(disk, path).spend('start');
    await ignoreInGit(disk, path);
    const format = await checkFormat(disk, path);
    await demandAccountLog(disk, path);
    return new DataDirectory(path, disk, format);
  }

  /** @throws DataDirectoryError unless `path` is new, empty, or holds only an unfinished restore. */
  static async demandVacant(disk: Disk, path: string): Promise<void> {
    const names = (await disk.list(path)).filter((name) => name !== 'lost+found');
    if (names.length > 0 && !names.includes(RESTORING))
      throw new DataDirectoryError(`${path} is not empty; a restore never overwrites existing data`);
  }

  /** Makes a directory that no server opens before `fill` has finished. @throws as `demandVacant`. */
  static async restore(
    disk: Disk,
    path: string,
    fill: (directory: DataDirectory) => Promise<void>,
  ): Promise<void> {
    await DataDirectory.demandVacant(disk, path);
    await disk.makeDirectory(`${path}/${RESTORING}`);
    const unlock = await disk.lock(`${path}/${RESTORING}/lock`);
    if (unlock === undefined) throw new DataDirectoryError(`another restore is writing to ${path}`);
    try {
      for (const folder of ['account', ACCOUNT_COPY, 'regions']) await disk.removeTree(`${path}/${folder}`);
      await writeFormat(disk, path, FORMAT);
      await fill(new DataDirectory(path, disk, FORMAT));
    } finally {
      await unlock();
    }
    await disk.removeTree(`${path}/${RESTORING}`);
    await disk.syncDirectory(path);
  }

  /**
   * Makes older releases refuse the directory. Await it after `openAccount`, before any region opens.
   * @throws StoreMigrationError, and changes nothing, if the disk lacks the room to migrate the stores.
   */
  async raiseFormat(runtime: Runtime, report: (line: string) => void): Promise<void> {
    if (this.#format === FORMAT) return;
    const disk = this.#disk;
    await demandMigrationRoom(
      { runtime, disk, directory: this.path, report },
      await storesIn(disk, this.path),
    );
    await writeFormat(disk, this.path, FORMAT);
    this.#format = FORMAT;
  }

  /**
   * Opens both copies of the account's log, and repairs each from the other. Their locks keep other processes
   * out of the whole directory.
   * @throws DataDirectoryError if another process uses it, or the copies cannot repair each other.
   */
  async openAccount(runtime: Runtime, options: AccountLogOptions = {}): Promise<Log> {
    const { disk = this.#disk, warn = () => undefined, onLoss } = options;
    const shared = { runtime, disk, confirmAfterMs: CONFIRM_AFTER_MS };
    const copies = [
      { ...shared, directory: `${this.path}/account` },
      { ...shared, directory: `${this.path}/${ACCOUNT_COPY}`, segmentBytes: COPY_SEGMENT_BYTES },
    ] as const;
    try {
      return await openMirroredLog({ copies, partition: DIRECTORY_PARTITION, warn, onLoss });
    } catch (error) {
      if (error instanceof LogLockedError)
        throw new DataDirectoryError(`the data directory ${this.path} is in use by another process`);
      if (error instanceof CopiesDifferError)
        throw new DataDirectoryError(`${error.message}. Move away the one that is not from ${this.path}`);
      if (!(error instanceof LogDamagedError)) throw error;
      const salvage = onLoss === undefined ? `, or run orrery salvage --data ${this.path}` : '';
      throw new DataDirectoryError(
        `the account cannot be read: ${error.message}. Restore a backup${salvage}`,
      );
    }
  }

  /** Makes every version refuse the directory, because a cluster continues its history. */
  markMoved(): Promise<void> {
    return writeFormat(this.#disk, this.path, MOVED);
  }

  get tls(): string {
    return `${this.path}/tls`;
  }

  region(name: string): {
    readonly root: string;
    readonly log: string;
    readonly store: string;
    readonly data?: string;
  } {
    const root = `${this.path}/regions/${slug(name)}`;
    return { root, log: `${root}/log`, store: `${root}/store`, data: this.path };
  }

  async hasRegions(): Promise<boolean> {
    return (await this.#disk.list(`${this.path}/regions`)).length > 0;
  }

  /** Undoes a first start that has failed. Everything must be closed. The account's log goes last. */
  async discardAccount(regions: readonly string[]): Promise<void> {
    for (const name of regions) await this.#disk.removeTree(this.region(name).root);
    for (const folder of [ACCOUNT_COPY, 'account']) await this.#disk.removeTree(`${this.path}/${folder}`);
  }

  /** Deletes an ephemeral data directory. Everything in it must be closed. */
  async destroy(): Promise<void> {
    await this.#disk.removeTree(this.path);
  }
}

interface AccountLogOptions {
  readonly disk?: Disk;
  /** See `MirroredLogOptions`. */
  readonly warn?: (line: string) => void;
  readonly onLoss?: (finding: string, later: readonly Uint8Array[]) => void;
}

const ACCOUNT_COPY = 'account-copy';
/** Small, because a first start waits while the first segment is filled with zeros. */
const COPY_SEGMENT_BYTES = 1 << 20;
const CONFIRM_AFTER_MS = 100;

/** The data directory cannot be used; the message is for the person who started the server. */
export class DataDirectoryError extends Error {
  override name = 'DataDirectoryError';
}

/**
 * 2: resources may have a model, and logs may be trimmed. 3: partitions may move.
 * 4: log entries may hold retry records and merging upserts. 5: the account has cluster version 2.
 * 6: it has cluster version 3, and the stores consist of runs. 7: it has cluster version 4, and is
 * kept twice; logs confirm their groups.
 */
const FORMAT = 7;

/** A folder that exists while a restore fills the directory. */
const RESTORING = 'unfinished-orrery-restore';

const MOVED = 'moved to a cluster';

/** The stores of all regions, shards and further accounts in a folder. */
async function storesIn(disk: Disk, path: string): Promise<string[]> {
  // A file of the user's, as with `--data .`, cannot be listed.
  const list = (folder: string) => disk.list(folder).catch((): string[] => []);
  const stores = (await list(`${path}/store`)).length > 0 ? [`${path}/store`] : [];
  for (const kind of ['regions', 'shards', 'tenants'])
    for (const name of await list(`${path}/${kind}`))
      stores.push(...(await storesIn(disk, `${path}/${kind}/${name}`)));
  return stores;
}

/** Replaces the format file atomically. */
async function writeFormat(disk: Disk, path: string, format: number | string): Promise<void> {
  await disk.remove(`${path}/format.new`);
  const file = await disk.open(`${path}/format.new`, 'create');
  try {
    await file.write(0, [Buffer.from(`${format}\n`)]);
    await file.sync();
  } finally {
    await file.close();
  }
  await disk.rename(`${path}/format.new`, `${path}/format`);
  await disk.syncDirectory(path);
}

async function checkFormat(disk: Disk, path: string): Promise<number> {
  const names = await disk.list(path);
  if (!names.includes('format')) {
    await writeFormat(disk, path, FORMAT);
    return FORMAT;
  }
  const file = await disk.open(`${path}/format`, 'read');
  const text = (await file.read(0, 64)).toString('utf8').trim();
  await file.close();
  if (text === MOVED) throw new DataDirectoryError(`the data directory ${path} was ${MOVED}`);
  const format = Number(text);
  if (!Number.isSafeInteger(format) || format < 1) {
    throw new DataDirectoryError(
      `the data directory ${path} has an unreadable format file ('${text}'). ` +
        `If this version has last run it, delete ${path}/format`,
    );
  }
  if (format > FORMAT) {
    throw new DataDirectoryError(
      `the data directory ${path} has format ${format}, but this version knows formats up to ${FORMAT}`,
    );
  }
  return format;
}

/**
 * Refuses a directory with regions but no account. A new account would delete their logs as belonging to no
 * container.
 */
async function demandAccountLog(disk: Disk, path: string): Promise<void> {
  // Read first: a server that is just starting makes the account's log before any region's.
  const regions = await disk.list(`${path}/regions`);
  for (const folder of ['account', ACCOUNT_COPY]) if (await hasFileLog(disk, `${path}/${folder}`)) return;
  for (const name of regions) {
    // A file of the user's, as with `--data .`, cannot be listed.
    const entries = await disk.list(`${path}/regions/${name}`).catch((): string[] => []);
    if (!entries.some((entry) => ['log', 'store', 'checkpoints', 'shards'].includes(entry))) continue;
    throw new DataDirectoryError(
      `the account's log in ${path}/account is missing, and so is ${path}/${ACCOUNT_COPY}, but ` +
        `${path}/regions holds data; put either back, ` +
        'restore a backup, or use an empty directory',
    );
  }
}

/** A folder that also holds the user's files, as with `--data .`, is left visible. */
async function ignoreInGit(disk: Disk, path: string): Promise<void> {
  const names = await disk.list(path);
  if (!names.every((name) => ['format', 'account', ACCOUNT_COPY, 'tls', 'regions'].includes(name))) return;
  const file = await disk.open(`${path}/.gitignore`, 'create');
  await file.write(0, [Buffer.from('*\n')]);
  await file.close();
}

/** The longest file name that file systems allow. */
export const NAME_BYTES_MAX = 255;

/** A file name for a region name: readable, and different for different names. */
export function slug(name: string): string {
  assert(name !== '', 'regions have names');
  const whole = encodeURIComponent(name).replaceAll('-', '%2D').replaceAll('%20', '-');
  if (whole.length <= NAME_BYTES_MAX) return whole;
  // An escaped character takes up to twelve bytes. The plus is escaped in full names, so there is no
  // collision.
  const mark = `+${createHash('sha256').update(name).digest('hex')}`;
  return whole.slice(0, NAME_BYTES_MAX - mark.length) + mark;
}

export type RegionPaths = ReturnType<DataDirectory['region']>;

/** The folder of a shard's checkpoints. */
export function checkpointFolder(root: string): string {
  return `${root}/checkpoints`;
}

/** The folders of a region's shard. Shard 0 has those of the region. */
export function shardPaths(region: RegionPaths, shard: number): RegionPaths {
  const root = `${region.root}/shards/${shard}`;
  return shard === 0 ? region : { ...region, root, log: `${root}/log`, store: `${root}/store` };
}
