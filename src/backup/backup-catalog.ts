/**
 * A backup is a set of blobs, all made of checksummed blocks:
 *
 *   catalog                            what the backup holds; replaced atomically after each pass
 *   <chain>.account                    the account's state and its changes, as JSON
 *   <chain>-<partition>-<lsn>.entries  log entries from that LSN on
 *   ….checkpoint                       copies of checkpoints
 *
 * Bytes that the catalog does not count belong to an interrupted pass, and are ignored.
 */
import { type AccountHistory, clusterVersionOf } from '../account/index.ts';
import type { ListedCheckpoint } from '../api/management/index.ts';
import { ByteReader } from '../base/index.ts';
import type { ClockSkew, HybridTime, Origin } from '../causality/index.ts';
import { type BlobStore, BlobWriter, type Lsn, type PartitionNumber, readSoleBlock } from '../log/index.ts';

/**
 * 2: the first chains may be pruned, and the data may have retry records and merging upserts.
 * 3: the data may have updates for replay.
 * The number 4 is taken by the envelope of encrypted-backup.ts.
 * 5 and 6: the account has cluster version 3 and 4.
 */
const BACKUP_FORMAT = 6;
/** The cluster version that introduced that format. */
const FORMAT_FROM_VERSION = 4;
/** The newest format that the previous release reads, and the oldest that this one writes. */
export const PREVIOUS_FORMAT = 5;
export const CATALOG = 'catalog';

/** A backup or a restore cannot be done, and trying again will not help. The message is for the operator. */
export class BackupError extends Error {
  override name = 'BackupError';
}

export interface EntriesFile {
  readonly name: string;
  readonly firstLsn: Lsn;
  lastLsn: Lsn;
  sizeBytes: number;
  /** The earliest time of its entries. */
  timeMin: HybridTime;
}

/** The copy of one partition's own log. */
export interface LogCopy {
  head: Lsn;
  tail: Lsn;
  /** When the server last listed the log, in Unix milliseconds. */
  listedMs: number;
  bytesSinceCheckpoint: number;
  files: EntriesFile[];
}

/** An unbroken copy of one region's logs. A gap, or a change of region, begins another chain. */
export interface Chain {
  readonly number: number;
  readonly origin: Origin;
  /** The Unix milliseconds from and to which the chain can be restored. */
  fromMs: number;
  untilMs: number;
  /** Up to this time the chain has the writes of all regions; later it may lack those of `unreached`. */
  completeMs: number;
  unreached: readonly string[];
  /** The revision of the last account change that the chain has copied. */
  revision: number;
  readonly account: { readonly name: string; sizeBytes: number };
  readonly logs: Record<PartitionNumber, LogCopy>;
  checkpoints: ListedCheckpoint[];
}

export interface BackupCatalog {
  readonly format: number;
  /** Identifies this backup's hold, which keeps the server from trimming log that has not been copied yet. */
  readonly id: string;
  /** Identifies the account that is backed up; undefined before the first pass. */
  readonly fingerprint?: string;
  /** Times before this Unix millisecond were pruned. */
  readonly prunedMs?: number;
  readonly clockSkews?: readonly ClockSkew[];
  /** Oldest first. */
  readonly chains: readonly Chain[];
}

/** @throws BlobDamagedError, and BackupError for a newer format. */
export async function readCatalog(blobs: BlobStore): Promise<BackupCatalog> {
  const catalog = JSON.parse((await readSoleBlock(blobs, CATALOG)).toString()) as BackupCatalog;
  if (catalog.format <= BACKUP_FORMAT) return catalog;
  throw new BackupError(`the backup has format ${catalog.format}; this version reads up to ${BACKUP_FORMAT}`);
}

export async function writeCatalog(blobs: BlobStore, catalog: BackupCatalog): Promise<void> {
  const writer = new BlobWriter(blobs, `${CATALOG}.new`);
  const format = Math.max(catalog.format, PREVIOUS_FORMAT);
  await writer.appendBlock(Buffer.from(JSON.stringify({ ...catalog, format })));
  await writer.sync();
  await blobs.rename(`${CATALOG}.new`, CATALOG);
}

/**
 * The format of a backup that gains this part of the account's history. It rises only with the account's
 * cluster version, so that during a rolling upgrade a node of either release can continue the backup.
 */
export function formatAfter({ format }: BackupCatalog, { start, changes }: AccountHistory): number {
  const states = [start, ...changes.map(({ fields }) => fields)];
  return states.some((state) => clusterVersionOf(state ?? {}) >= FORMAT_FROM_VERSION)
    ? BACKUP_FORMAT
    : format;
}

export function entriesName(chain: Chain, partition: PartitionNumber, firstLsn: Lsn): string {
  return `${chain.number}-${partition}-${firstLsn}.entries`;
}

/** Every blob of a chain. Two chains may share a checkpoint. */
export function blobsOf({ account, checkpoints, logs }: Chain): { name: string; sizeBytes: number }[] {
  return [account, ...checkpoints, ...Object.values(logs).flatMap(({ files }) => files)];
}

/** The log entries in one block of an entries file. */
export function entriesIn(block: Buffer): Buffer[] {
  const entries: Buffer[] = [];
  for (const reader = new ByteReader(block); reader.remaining > 0;) entries.push(reader.bytes());
  return entries;
}
