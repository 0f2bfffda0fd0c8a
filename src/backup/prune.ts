/**
 * Pruning drops the history before the *restore horizon*, the earliest time that must stay restorable. For
 * each partition it keeps the checkpoint from which a restore to the horizon would start, and all that
 * follows. It writes only new blobs, so the backup stays intact until its catalog is replaced.
 *
 * A backup consists of *chains*. Each is an unbroken copy of one region's logs, and a gap or a change of
 * region begins the next. Chains that end before the horizon are dropped whole.
 *
 * There are two kinds of LSN here. After a split, a partition's history is its ancestors' logs followed by
 * its own. A checkpoint's LSN counts that whole history, whereas each log counts its own entries from 1. The
 * difference is the number of `inherited` entries.
 *
 * At Strong the server must have trimmed to the checkpoint that is kept, since a failover could otherwise
 * cancel writes in it. A chain's account changes are never pruned.
 */
import { lineagesOf, type PartitionRecord } from '../account/index.ts';
import type { BackupListing } from '../api/management/index.ts';
import { assert, ByteWriter } from '../base/index.ts';
import { hybridTime } from '../causality/index.ts';
import {
  BlobDamagedError,
  type BlobStore,
  BlobWriter,
  type Lsn,
  type PartitionNumber,
  readBlocks,
  verifyBlocks,
} from '../log/index.ts';
import { Checkpoint } from '../partition/index.ts';
import { accountAt } from './account-at.ts';
import {
  type BackupCatalog,
  blobsOf,
  type Chain,
  type EntriesFile,
  entriesIn,
  entriesName,
} from './backup-catalog.ts';
import { planPartition } from './restore.ts';

export interface Pruning {
  readonly blobs: BlobStore;
  /** Every time from this Unix millisecond on stays restorable. */
  readonly horizonMs: number;
  /** The logs that the server has now. */
  readonly serverLogs: BackupListing['logs'];
}

const OWN_BLOB = /^\d+(\.account|-\d+-\d+\.entries|-\d+-\w+\.checkpoint)$/;
/** A file is rewritten once this share of its bytes is obsolete, which bounds write amplification. */
const OBSOLETE_SHARE_MIN = 0.25;

/**
 * The catalog without the history before the horizon; the same object if there is none to drop.
 * @throws BlobDamagedError
 */
export async function pruneCatalog(pruning: Pruning, catalog: BackupCatalog): Promise<BackupCatalog> {
  const { horizonMs } = pruning;
  if (catalog.chains.every(({ fromMs }) => fromMs >= horizonMs)) return catalog;
  const chains = structuredClone(catalog.chains.filter(({ untilMs }) => untilMs >= horizonMs));
  assert(chains.at(-1)?.number === catalog.chains.at(-1)?.number, 'the newest chain is never pruned away');
  try {
    for (const chain of chains)
      if (chain.fromMs < horizonMs) await pruneChain(pruning, chain, chain === chains.at(-1));
  } catch (error) {
    if (!(error instanceof BlobDamagedError)) throw error;
    throw new BlobDamagedError(`nothing was pruned, because ${error.message}; back up to a new folder`);
  }
  return { ...catalog, prunedMs: Math.max(horizonMs, catalog.prunedMs ?? 0), chains };
}

async function pruneChain(pruning: Pruning, chain: Chain, isNewest: boolean): Promise<void> {
  const { blobs, horizonMs } = pruning;
  const lsns = new Map<string, Lsn>();
  for (const { name } of chain.checkpoints) lsns.set(name, (await Checkpoint.open(blobs, name)).position.lsn);
  const starts = await findStarts(pruning, chain, lsns, isNewest);
  // For each log, the LSN up to which no partition needs its entries. The children of a split share their
  // parent's log.
  const cuts = new Map<PartitionNumber, Lsn>();
  const needed = new Set<string>();
  for (const { record, base } of starts) {
    const start = base?.position.lsn ?? 0;
    let isShortened = false;
    for (const { number, inherited } of logsOf(chain, record)) {
      const { head = 1, tail = 0 } = chain.logs[number] ?? {};
      const cut = Math.min(start - inherited, tail);
      cuts.set(number, Math.min(cut, cuts.get(number) ?? cut));
      isShortened ||= cut >= head;
      for (const [name, lsn] of lsns) if (ownerOf(name) === number && lsn >= start) needed.add(name);
    }
    // The checkpoint is about to become the only copy of these entries.
    const damage = base && isShortened && (await verifyBlocks(blobs, base.name, base.sizeBytes)).damage;
    if (damage) throw damage;
  }
  for (const [key, { listedMs }] of Object.entries(chain.logs)) {
    const number = Number(key);
    const cut = cuts.get(number);
    if (cut !== undefined) await shortenLog(blobs, chain, number, cut);
    // No partition needs this log. The server has stopped listing it, so its container was deleted; the log
    // of a split in progress would still be listed.
    else if (listedMs < horizonMs) delete chain.logs[number];
  }
  chain.checkpoints = chain.checkpoints.filter(({ name }) =>
    cuts.has(ownerOf(name)) ? needed.has(name) : ownerOf(name) in chain.logs,
  );
  chain.fromMs = horizonMs;
}

const ownerOf = (checkpoint: string): PartitionNumber => Number.parseInt(checkpoint, 10);

/** Each log in a partition's history, with the number of entries that come before its own. */
function* logsOf(
  chain: Chain,
  record: PartitionRecord,
): Generator<{ number: PartitionNumber; inherited: Lsn }> {
  for (const lineage of lineagesOf(record)) {
    let inherited = 0;
    for (const number of lineage) {
      yield { number, inherited };
      inherited += chain.logs[number]?.tail ?? 0;
    }
  }
}

/** The partitions that exist at the horizon or later, each with the oldest checkpoint that it needs. */
async function findStarts(
  { blobs, horizonMs, serverLogs }: Pruning,
  chain: Chain,
  lsns: ReadonlyMap<string, Lsn>,
  isNewest: boolean,
): Promise<{ record: PartitionRecord; base: Checkpoint | undefined }[]> {
  const { state, created } = await accountAt(blobs, chain, horizonMs);
  const latest = await accountAt(blobs, chain, Number.POSITIVE_INFINITY);
  // A later failover at Strong can cancel writes that a checkpoint contains. A restore must then skip that
  // checkpoint, and needs the log before it. Writes that the server has trimmed can no longer be cancelled,
  // so only a checkpoint of such writes may become the base. Older chains record no further failovers.
  const mayBeFenced = isNewest && latest.state.consistency.level === 'Strong';
  const heads = new Map(serverLogs.map(({ partition, head }) => [partition, head]));
  const moment = { blobs, state, before: hybridTime(horizonMs + 1) };
  const starts = [];
  for (const record of [...Object.values(state.containers), ...created].flatMap(
    ({ partitions }) => partitions,
  )) {
    let trimmed = 0;
    for (const { number, inherited } of logsOf(chain, record)) {
      const head = heads.get(number) ?? 1;
      if (head > 1) trimmed = Math.max(trimmed, inherited + head - 1);
    }
    const checkpoints = chain.checkpoints.filter(
      ({ name }) => !mayBeFenced || (lsns.get(name) ?? 0) <= trimmed,
    );
    const plan = await planPartition(moment, { ...chain, checkpoints }, record, new Map());
    starts.push({ record, base: plan?.checkpoint });
  }
  return starts;
}

/** Drops a log's own entries up to `cut`. */
async function shortenLog(blobs: BlobStore, chain: Chain, number: PartitionNumber, cut: Lsn): Promise<void> {
  const log = chain.logs[number];
  if (log === undefined || cut < log.head) return;
  log.head = cut + 1;
  log.files = log.files.filter(({ lastLsn }) => lastLsn > cut);
  const [file] = log.files;
  if (file && (await isWorthRewriting(blobs, file, log.head)))
    log.files[0] = await copyFrom(blobs, file, log.head, entriesName(chain, number, log.head));
}

/** Weighs the entries before `head` by their bytes, because a few large ones can outweigh many small ones. */
async function isWorthRewriting(blobs: BlobStore, file: EntriesFile, head: Lsn): Promise<boolean> {
  if (head <= file.firstLsn) return false;
  let [lsn, obsoleteBytes] = [file.firstLsn, 0];
  for await (const block of readBlocks(blobs, file.name, file.sizeBytes)) {
    for (const entry of entriesIn(block)) if (lsn++ < head) obsoleteBytes += entry.length;
    if (obsoleteBytes >= OBSOLETE_SHARE_MIN * file.sizeBytes) return true;
    if (lsn >= head) break;
  }
  return false;
}

/** Copies a file's entries from `firstLsn` on into a new blob. */
async function copyFrom(
  blobs: BlobStore,
  file: EntriesFile,
  firstLsn: Lsn,
  name: string,
): Promise<EntriesFile> {
  assert(name !== file.name, 'a listed file is never overwritten');
  const writer = new BlobWriter(blobs, name);
  let lsn = file.firstLsn;
  for await (const block of readBlocks(blobs, file.name, file.sizeBytes)) {
    const kept = new ByteWriter(block.length);
    for (const entry of entriesIn(block)) if (lsn++ >= firstLsn) kept.bytes(entry);
    if (kept.length > 0) await writer.appendBlock(kept.take());
  }
  assert(lsn === file.lastLsn + 1, 'a file has the entries that the catalog counts');
  await writer.sync();
  return { ...file, name, firstLsn, sizeBytes: writer.size };
}

/** Deletes what pruning has dropped or a crash has left. Other files stay. */
export async function removeUnlisted(blobs: BlobStore, { chains }: BackupCatalog): Promise<void> {
  const listed = new Set(chains.flatMap(blobsOf).map(({ name }) => name));
  for (const name of await blobs.list())
    if (!listed.has(name) && OWN_BLOB.test(name)) await blobs.remove(name);
}
