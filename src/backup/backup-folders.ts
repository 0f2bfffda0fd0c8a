/** Backups into a folder or a bucket, and restores from there, on this machine's disk and clock. */
import {
  type AccountState,
  demandWithinFences,
  FLAG_FENCE,
  fenceAgainst,
  type GeoFence,
  openEmbeddedDirectory,
} from '../account/index.ts';
import type { BackupRequest, RestorePiece } from '../api/management/index.ts';
import type { RestoreResult } from '../api/protocol/index.ts';
import { type BlobStore, createFileBlobStore, openFileLog, readKeyFile } from '../log/index.ts';
import { checkpointFolder, DataDirectory, markCaughtUp } from '../region/index.ts';
import { createNodeDisk, createNodeRuntime, type Disk, type Runtime, sleep } from '../runtime/index.ts';
import { BackupError } from './backup-catalog.ts';
import { type BackupPlace, openForWriting, type WritableBackup, whileReading } from './backup-place.ts';
import { type BackupProgress, throttled } from './backup-progress.ts';
import { type BackupSummary, BackupWriter } from './backup-writer.ts';
import { withTtlDisabled } from './disable-ttl.ts';
import { decrypted, encryptedForWriting } from './encrypted-backup.ts';
import { type BackupSource, type LiveRestore, readBackup, restoreAnnounced } from './live/live-restore.ts';
import { OrderedRestores } from './live/ordered-restores.ts';
import { type BackedUpDrop, listDrops } from './live/selection.ts';
import { planRestore, type RestorePlan, restoreRegion } from './restore.ts';

const PASS_EVERY_MS = 1000;
/** Attempts at the last pass: a concurrent trim or split can make a pass fail. */
const ATTEMPTS_MAX = 3;
/** A continuous backup is pruned this many times in each retention period (`keepMs`). */
const PRUNES_PER_KEEP = 20;
const QUIET_MS = 2_000;

export interface FolderBackup {
  /** Sends one request to the server, signed with the date `nowMs`. */
  readonly ask: (request: BackupRequest | RestorePiece, nowMs: number) => Promise<Buffer>;
  readonly to: BackupPlace;
  /** The path of `--encryption-key-file`, which is read again before each pass. */
  readonly keyFile?: string | undefined;
  /** How far back restores must reach; undefined keeps everything. */
  readonly keepMs?: number | undefined;
  /** Called before each pass. If it returns false, that pass is the last. */
  readonly goesOn: () => boolean;
  readonly onProgress: (progress: BackupProgress) => void;
  /** `keyId` names the key that an encrypted backup needs from now on. */
  readonly onPass: (summary: BackupSummary, keyId?: string) => void;
  /** A pass of a continuous backup failed, and will be repeated. */
  readonly onRetry: (error: unknown) => void;
  readonly onWarning?: (message: string) => void;
}

/** @throws BackupError, and whatever fails the last pass repeatedly. */
export async function backUpToFolder(options: FolderBackup): Promise<void> {
  const { to, keyFile, onWarning } = options;
  const [runtime, disk] = [createNodeRuntime(), createNodeDisk()];
  let keys = await readKeyFile({ runtime, disk }, keyFile);
  const encrypt = (stored: BlobStore) => encryptedForWriting(runtime, stored, keys);
  const backup = await openForWriting(runtime, disk, to, encrypt);
  const report = throttled(runtime, options.onProgress);
  const ask: LiveRestore['ask'] = (request) => options.ask(request, runtime.nowMs());
  const read: LiveRestore['read'] = (use) => readBackup({ runtime, disk, from: to, keyFile }, use);
  const restores = new OrderedRestores({ runtime, disk, ask, read, onWarning });
  let writer: BackupWriter | undefined;
  let retentionMs = 0;
  let quietUntilMs: number | undefined;
  try {
    const run = runtime.uuid();
    const encrypted = await encrypt(backup.blobs);
    const marks = { run, isContinuous: options.goesOn(), ...(encrypted && { isEncrypted: true }) };
    writer = await BackupWriter.open(
      {
        blobs: encrypted ?? backup.blobs,
        // Shard leaders would stage plain bytes: they lack the backup's data keys.
        bucket: encrypted ? undefined : backup.bucket,
        onWarning,
        ask: (request) => options.ask({ ...request, ...marks }, runtime.nowMs()),
        onProgress(doneBytes) {
          if (runtime.monotonicMs() >= (quietUntilMs ?? 0)) report({ phase: 'copying', doneBytes });
        },
        onListing(listing) {
          // After the first pass, only a long one shows its progress.
          quietUntilMs = quietUntilMs === undefined ? 0 : runtime.monotonicMs() + QUIET_MS;
          retentionMs = listing.retentionMs ?? 0;
          restores.take(listing.restores ?? []);
        },
      },
      run,
    );
    const rotateKeys = async () => {
      keys = await readKeyFile({ runtime, disk }, keyFile).catch(({ message }: Error) => {
        onWarning?.(`${message}; keeping the former keys`);
        return keys;
      });
      encrypted?.rotate(keys);
      return encrypted?.keyId;
    };
    await makePasses(options, { runtime, backup, writer, rotateKeys, retentionMs: () => retentionMs });
  } finally {
    await restores.settled();
    await writer?.release();
    await backup.close();
  }
}

interface OpenBackup {
  readonly runtime: Runtime;
  readonly backup: WritableBackup;
  readonly writer: BackupWriter;
  /** Moves to the newest key of the file, and returns its id. */
  readonly rotateKeys: () => Promise<string | undefined>;
  /** See `BackupListing`. */
  readonly retentionMs: () => number;
}

async function makePasses(
  { keepMs: wantedMs, goesOn, onPass, onRetry, onWarning }: FolderBackup,
  { runtime, backup, writer, rotateKeys, retentionMs }: OpenBackup,
): Promise<void> {
  let pruneAtMs = 0;
  for (let failures = 0; ; await sleep(runtime, PASS_EVERY_MS)) {
    const isLast = !goesOn();
    const keyId = await rotateKeys();
    try {
      let summary = await writer.pass();
      if (wantedMs !== undefined && (isLast || runtime.monotonicMs() >= pruneAtMs)) {
        const keepMs = Math.max(wantedMs, retentionMs());
        if (keepMs > wantedMs)
          onWarning?.(
            `the account's backupPolicy keeps ${keepMs / 3_600_000} hours, so --keep is raised to that`,
          );
        pruneAtMs = runtime.monotonicMs() + keepMs / PRUNES_PER_KEEP;
        // The earlier of this machine's time and the server's, so that a fast clock cannot prune too much.
        const horizonMs = Math.floor(Math.min(runtime.nowMs(), summary.untilMs)) - keepMs;
        const prunedBytes = await writer.prune(horizonMs);
        if (!(await backup.isBeingRestored())) await writer.sweep();
        summary = { ...summary, fromMs: Math.max(summary.fromMs, horizonMs), prunedBytes };
      }
      onPass(summary, keyId);
      if (isLast) return;
    } catch (error) {
      if (error instanceof BackupError) throw error;
      if (!isLast) onRetry(error);
      else if (++failures === ATTEMPTS_MAX) throw error;
    }
  }
}

/** The backup that a command reads. */
type Reading = Pick<BackupSource, 'from' | 'keyFile'>;

/** See `restoreAnnounced`. */
export function restoreIntoServer(
  options: Reading & Pick<LiveRestore, 'order' | 'onProgress'> & Pick<FolderBackup, 'ask'>,
): Promise<RestoreResult> {
  const [runtime, disk] = [createNodeRuntime(), createNodeDisk()];
  return restoreAnnounced({
    ...options,
    runtime,
    disk,
    read: (use) => readBackup({ ...options, runtime, disk }, use),
    ask: (request) => options.ask(request, runtime.nowMs()),
  });
}

/** See `listDrops`. */
export function listBackedUpDrops(options: Reading): Promise<BackedUpDrop[]> {
  return readBackup({ ...options, runtime: createNodeRuntime(), disk: createNodeDisk() }, listDrops);
}

export interface FolderRestore {
  /** A geo-fence that replaces those which the backup's regions violate. */
  readonly allowedRegions?: readonly string[] | undefined;
  readonly disableTtl?: boolean;
  readonly from: BackupPlace;
  /** The path of `--encryption-key-file`. */
  readonly keyFile?: string | undefined;
  readonly data: string;
  /** Unix milliseconds; undefined for the end of the backup. */
  readonly atMs?: number | undefined;
  readonly onProgress: (progress: BackupProgress) => void;
}

/** Makes a new data directory. @throws BackupError, BlobDamagedError, DataDirectoryError */
export async function restoreFromFolder(options: FolderRestore): Promise<RestorePlan> {
  const [runtime, disk] = [createNodeRuntime(), createNodeDisk()];
  const keys = await readKeyFile({ runtime, disk }, options.keyFile);
  return whileReading(runtime, disk, options.from, async (stored) => {
    const backup = await decrypted(runtime, stored, keys);
    const plan = await restoreLocked(runtime, disk, backup, options);
    if (options.keyFile === undefined || backup !== stored) return plan;
    return {
      ...plan,
      warnings: [...plan.warnings, 'the backup is not encrypted, so no key has verified it'],
    };
  });
}

async function restoreLocked(
  runtime: Runtime,
  disk: Disk,
  backup: BlobStore,
  { data, atMs, onProgress, allowedRegions, disableTtl }: FolderRestore,
): Promise<RestorePlan> {
  const report = throttled(runtime, onProgress);
  const during = (phase: string) => (doneBytes: number, totalBytes: number) =>
    report({ phase, doneBytes, totalBytes });
  await DataDirectory.demandVacant(disk, data);
  const plan = await planRestore(backup, atMs, during('verifying'));
  const { geoFences, warnings } = restoredFences(plan.state, allowedRegions);
  const state = disableTtl ? await withTtlDisabled(plan.state, plan.atMs) : plan.state;
  await DataDirectory.restore(disk, data, async (directory) => {
    for (const { name, origin } of plan.state.regions) {
      const paths = directory.region(name);
      const log = await openFileLog({ runtime, disk, directory: paths.log });
      const blobs = createFileBlobStore(disk, checkpointFolder(paths.root));
      await restoreRegion(plan, { log, blobs }, during(`restoring ${name}`)).finally(() => log.close());
      await markCaughtUp(disk, paths.root, origin);
    }
    const log = await directory.openAccount(runtime);
    const keySecret = plan.state.keySecret ?? plan.state.tokenSecret;
    // A new token secret invalidates the old account's continuation tokens, which could skip changes.
    const initial = { ...state, geoFences, keySecret, tokenSecret: runtime.uuid() };
    await openEmbeddedDirectory({ runtime, log, initial }).finally(() => log.close());
  });
  return { ...plan, warnings: [...plan.warnings, ...warnings] };
}

/** @throws DatabaseError `Forbidden` if a region of the account is outside the fences that remain. */
function restoredFences(
  state: AccountState,
  allowed: FolderRestore['allowedRegions'],
): { geoFences: readonly GeoFence[]; warnings: string[] } {
  const regions = state.regions.map(({ name }) => name);
  const stored = state.geoFences ?? [];
  const lifted = stored.filter((fence) => regions.some((region) => fenceAgainst([fence], region)));
  const kept = stored.filter((fence) => fence.name !== FLAG_FENCE && !lifted.includes(fence));
  const geoFences = allowed === undefined ? stored : [{ name: FLAG_FENCE, allowed }, ...kept];
  demandWithinFences(geoFences, regions);
  return { geoFences, warnings: lifted.map(({ name }) => `${FLAG_FENCE} lifts the policy '${name}'`) };
}
