/**
 * The client's side of a backup.
 *
 * A *backup pass* asks the server for a *listing* of its logs and checkpoints, appends what is new to the
 * backup's files (*blobs*), and commits by replacing the *catalog*, which says how much of each file counts.
 * A *chain* is an unbroken copy of one region's logs. If the server has trimmed entries that the chain lacks,
 * or answers from another region, a new chain begins from the server's *log bases*: the checkpoints at which
 * its logs start. The backup's *log hold* keeps the server from trimming what is not copied yet.
 *
 * Bytes are either *relayed* through this process, or *staged*: the server uploads them to its bucket, and
 * the object store copies them from there.
 */
import { CLUSTER_VERSION } from '../account/index.ts';
import type { BackupListing, BackupQuery, BackupRequest, ListedCheckpoint } from '../api/management/index.ts';
import { type ClockSkew, type HybridTime, joinSkews, SKEW_MS_MIN, unixMs } from '../causality/index.ts';
import { type BlobStore, BlobWriter, type Lsn, type PartitionNumber, verifyBlocks } from '../log/index.ts';
import { Checkpoint, latestTimeIn, peekEntry } from '../partition/index.ts';
import { copyBlob } from '../region/index.ts';
import { changeTime } from './account-at.ts';
import {
  type BackupCatalog,
  BackupError,
  blobsOf,
  CATALOG,
  type Chain,
  type EntriesFile,
  entriesIn,
  entriesName,
  formatAfter,
  type LogCopy,
  PREVIOUS_FORMAT,
  readCatalog,
  writeCatalog,
} from './backup-catalog.ts';
import { pruneCatalog, removeUnlisted } from './prune.ts';
import { type BackupBucket, StagedCopies } from './staged-copies.ts';

export interface BackupWriterOptions {
  readonly blobs: BlobStore;
  /** Set if the blobs are in a bucket. */
  readonly bucket?: BackupBucket | undefined;
  readonly onWarning?: ((message: string) => void) | undefined;
  /** Sends one request to the server. */
  readonly ask: (request: BackupRequest) => Promise<Buffer>;
  /** Called with the bytes that the pass has copied so far. */
  readonly onProgress: (copiedBytes: number) => void;
  readonly onListing?: (listing: BackupListing) => void;
}

/** What a backup covers after a pass. */
export interface BackupSummary extends Pick<Chain, 'fromMs' | 'untilMs' | 'unreached'> {
  readonly copiedBytes: number;
  readonly accountIds?: BackupListing['accountIds'];
  /** By how much the backup shrank, if it was pruned after the pass. */
  readonly prunedBytes?: number;
}

const FILE_BYTES = 256 << 20;
/**
 * A further checkpoint only speeds up restores, so it is copied only once the log since the previous one is
 * this many times its size.
 */
const LOG_PER_CHECKPOINT = 4;

/** Copies what is new on a server into a backup, pass by pass. */
export class BackupWriter {
  readonly #options: BackupWriterOptions;
  readonly #staged: StagedCopies;
  #catalog: BackupCatalog;
  /** The logs of the last listing. */
  #serverLogs: BackupListing['logs'] = [];
  #origin: number;
  #isSameAccount = false;
  #copiedBytes = 0;
  /** The latest time of the entries that the pass has copied. */
  #timeMax: HybridTime = 0;

  /** Continues the backup in `blobs`, or begins one named `uuid`. */
  static async open(options: BackupWriterOptions, uuid: string): Promise<BackupWriter> {
    const { blobs } = options;
    if (!(await blobs.list()).includes(CATALOG))
      await writeCatalog(blobs, { format: PREVIOUS_FORMAT, id: uuid.replaceAll('-', ''), chains: [] });
    return new BackupWriter(options, await readCatalog(blobs));
  }

  private constructor(options: BackupWriterOptions, catalog: BackupCatalog) {
    this.#options = options;
    this.#staged = new StagedCopies(options.bucket, (query) => this.#ask(query), options.onWarning);
    this.#catalog = catalog;
    this.#origin = catalog.chains.at(-1)?.origin ?? 0;
  }

  /** Atomic: after a failure or a crash the backup is what it was, and the pass can be repeated. */
  async pass(): Promise<BackupSummary> {
    // Rereads the catalog, since a commit that reported a failure may still have taken effect.
    this.#catalog = await readCatalog(this.#options.blobs);
    this.#copiedBytes = 0;
    this.#timeMax = 0;
    let chain = structuredClone(this.#catalog.chains.at(-1));
    let listing = await this.#list(chain);
    if (chain === undefined || !continues(chain, listing)) {
      if (chain !== undefined) listing = await this.#list(undefined);
      chain = await this.#beginChain(listing);
    }
    await this.#copyLogs(chain, listing);
    await this.#copyAccount(chain, listing);
    const { atMs, unreached, fingerprint } = listing;
    chain.untilMs = Math.max(atMs, chain.fromMs);
    chain.unreached = unreached;
    if (unreached.length === 0) chain.completeMs = chain.untilMs;
    const catalog = {
      ...this.#catalog,
      format: formatAfter(this.#catalog, listing.account),
      fingerprint,
      clockSkews: this.#skewsAfter(listing),
      chains: [...this.#catalog.chains.filter(({ number }) => number !== chain.number), chain],
    };
    await this.#commit(catalog);
    this.#serverLogs = listing.logs;
    const { fromMs, untilMs } = chain;
    return { fromMs, untilMs, unreached, accountIds: listing.accountIds, copiedBytes: this.#copiedBytes };
  }

  /** Call after a pass. Atomically drops the history before `horizonMs` (Unix); returns the bytes saved. */
  async prune(horizonMs: number): Promise<number> {
    const bytesBefore = listedBytes(this.#catalog);
    const catalog = await pruneCatalog(
      { blobs: this.#options.blobs, horizonMs, serverLogs: this.#serverLogs },
      this.#catalog,
    );
    if (catalog !== this.#catalog) await this.#commit(catalog);
    return bytesBefore - listedBytes(catalog);
  }

  /** Call after `prune`. Deletes the blobs that the backup no longer lists. */
  sweep(): Promise<void> {
    return removeUnlisted(this.#options.blobs, this.#catalog);
  }

  async #commit(catalog: BackupCatalog): Promise<void> {
    await writeCatalog(this.#options.blobs, catalog);
    this.#catalog = catalog;
  }

  #skewsAfter({ clockSkews = [], endMs = Number.POSITIVE_INFINITY }: BackupListing): ClockSkew[] {
    const known = [...(this.#catalog.clockSkews ?? []), ...clockSkews];
    const untilMs = unixMs(this.#timeMax);
    const differenceMs = untilMs - endMs;
    // An entry is dated in the server's future, and no region has reported that skew. The write was made at
    // some time since the previous pass.
    if (differenceMs > SKEW_MS_MIN && known.every((skew) => skew.untilMs < untilMs))
      known.push({ fromMs: this.#catalog.chains.at(-1)?.untilMs ?? 0, untilMs, differenceMs });
    return joinSkews(known);
  }

  /** Lets the server trim without regard to this backup. If the server is not reached, its hold expires. */
  async release(): Promise<void> {
    await this.#ask({ kind: 'release' }).catch(() => undefined);
  }

  #ask(query: BackupQuery): Promise<Buffer> {
    const { id, chains } = this.#catalog;
    // Until a listing has shown that the server has this account, the backup must not vouch for it.
    const covered = this.#isSameAccount && { coveredMs: Math.max(0, ...chains.map((one) => one.completeMs)) };
    return this.#options.ask({ ...query, ...covered, id, origin: this.#origin });
  }

  async #list(chain: Chain | undefined): Promise<BackupListing> {
    this.#origin = chain?.origin ?? this.#origin;
    const tails = Object.fromEntries(
      Object.entries(chain?.logs ?? {}).map(([number, { tail }]) => [number, tail]),
    );
    const revision = chain?.revision ?? -1;
    const answer = await this.#ask({ kind: 'list', tails, revision, clusterVersion: CLUSTER_VERSION });
    const listing = JSON.parse(answer.toString()) as BackupListing;
    this.#origin = listing.origin;
    this.#staged.note(listing);
    this.#isSameAccount = (this.#catalog.fingerprint ?? listing.fingerprint) === listing.fingerprint;
    if (!this.#isSameAccount)
      throw new BackupError('the folder holds a backup of another account; choose another folder');
    this.#options.onListing?.(listing);
    return listing;
  }

  async #beginChain({ origin, atMs, account, bases }: BackupListing): Promise<Chain> {
    const number = (this.#catalog.chains.at(-1)?.number ?? 0) + 1;
    const fromMs = account.changes.map(changeTime).find((ms) => ms > 0) ?? atMs;
    const chain: Chain = {
      number,
      origin,
      fromMs,
      untilMs: atMs,
      completeMs: 0,
      unreached: [],
      revision: account.start?.revision ?? 0,
      account: { name: `${number}.account`, sizeBytes: 0 },
      logs: {},
      checkpoints: [],
    };
    await this.#staged.forEach(distinct(bases), async (base) => {
      if (!(await this.#copyCheckpoint(chain, base)))
        throw new RangeError(`${base.name} is damaged or gone on the server`);
      const checkpoint = await Checkpoint.open(this.#options.blobs, base.name);
      const latestMs = unixMs(await latestTimeIn(checkpoint));
      chain.fromMs = Math.max(chain.fromMs, latestMs);
    });
    return chain;
  }

  async #copyLogs(chain: Chain, { logs, newest, atMs }: BackupListing): Promise<void> {
    await this.#staged.forEach(logs, async ({ partition, head, tail }) => {
      const log = chain.logs[partition] ?? {
        head,
        tail: head - 1,
        listedMs: 0,
        bytesSinceCheckpoint: 0,
        files: [],
      };
      chain.logs[partition] = log;
      while (log.tail < tail) await this.#copyEntries(chain, partition, log, tail);
      log.listedMs = atMs;
    });
    await this.#staged.forEach(distinct(newest), async (checkpoint) => {
      const log = chain.logs[Number.parseInt(checkpoint.name, 10)];
      if (log === undefined || log.bytesSinceCheckpoint < LOG_PER_CHECKPOINT * checkpoint.sizeBytes) return;
      if (hasCheckpoint(chain, checkpoint.name)) return;
      if (await this.#copyCheckpoint(chain, checkpoint)) log.bytesSinceCheckpoint = 0;
    });
  }

  async #copyCheckpoint(chain: Chain, checkpoint: ListedCheckpoint): Promise<boolean> {
    const { name, sizeBytes } = checkpoint;
    if (hasCheckpoint(chain, name)) return true;
    const isStaged = this.#staged.suits(sizeBytes) && (await this.#stageCheckpoint(checkpoint));
    if (!isStaged && !(await this.#relayCheckpoint(checkpoint))) return false;
    this.#copiedBytes += sizeBytes;
    chain.checkpoints.push({ name, sizeBytes });
    return true;
  }

  /** Copies a checkpoint through `StagedCopies`. The shard's leader verifies what it uploads. */
  async #stageCheckpoint({ name, sizeBytes }: ListedCheckpoint): Promise<boolean> {
    const { blobs, onProgress } = this.#options;
    for (let offset = (await verifyBlocks(blobs, name, sizeBytes)).intactBytes; offset < sizeBytes;) {
      const staged = await this.#staged.append(name, { kind: 'stageCheckpoint', name, offset });
      if (staged === undefined) return false;
      offset += staged.sizeBytes;
      onProgress(this.#copiedBytes + offset);
    }
    await blobs.sync(name);
    return true;
  }

  async #relayCheckpoint({ name, sizeBytes }: ListedCheckpoint): Promise<boolean> {
    const { blobs, onProgress } = this.#options;
    const read = (offset: number) => this.#ask({ kind: 'checkpoint', name, offset });
    const isCopied = await copyBlob({
      blobs,
      name,
      sizeBytes,
      read,
      onProgress: (bytes) => onProgress(this.#copiedBytes + bytes),
    });
    if (isCopied && (await verifyBlocks(blobs, name, sizeBytes)).damage === undefined) return true;
    await blobs.remove(name);
    await this.#ask({ kind: 'verify', name });
    return false;
  }

  /** Appends to one file, until that is full or has the entry at `tail`. */
  async #copyEntries(chain: Chain, partition: PartitionNumber, log: LogCopy, tail: Lsn): Promise<void> {
    let file = log.files.at(-1);
    if (file === undefined || file.sizeBytes >= FILE_BYTES) {
      const firstLsn = log.tail + 1;
      const name = entriesName(chain, partition, firstLsn);
      file = { name, firstLsn, lastLsn: log.tail, sizeBytes: 0, timeMin: Number.MAX_VALUE };
      log.files.push(file);
    }
    const writer = await this.#appendTo(file);
    let isLarge = false;
    while (log.tail < tail && writer.size < FILE_BYTES && !isLarge) {
      const block = await this.#ask({ kind: 'entries', partition, fromLsn: log.tail + 1, toLsn: tail });
      if (block.length === 0) throw new RangeError(`the log of partition ${partition} is gone on the server`);
      const entries = entriesIn(block);
      for (const entry of entries) this.#noteTime(file, peekEntry(entry).time);
      await writer.appendBlock(block);
      this.#noteCopied(log, entries.length, block.length);
      isLarge = this.#staged.suits(((tail - log.tail) * block.length) / entries.length);
    }
    await writer.sync();
    file.sizeBytes = writer.size;
    while (isLarge && log.tail < tail && file.sizeBytes < FILE_BYTES) {
      const range = { partition, fromLsn: log.tail + 1, toLsn: tail, offset: file.sizeBytes };
      const staged = await this.#staged.append(file.name, { kind: 'stageEntries', ...range });
      if (staged?.entries === undefined) break;
      for (const time of [staged.entries.timeMin, staged.entries.timeMax]) this.#noteTime(file, time);
      this.#noteCopied(log, staged.entries.count, staged.sizeBytes);
      file.sizeBytes += staged.sizeBytes;
    }
    file.lastLsn = log.tail;
  }

  #noteTime(file: EntriesFile, time: HybridTime): void {
    file.timeMin = Math.min(file.timeMin, time);
    this.#timeMax = Math.max(this.#timeMax, time);
  }

  #noteCopied(log: LogCopy, entries: number, bytes: number): void {
    log.tail += entries;
    log.bytesSinceCheckpoint += bytes;
    this.#copiedBytes += bytes;
    this.#options.onProgress(this.#copiedBytes);
  }

  async #copyAccount(chain: Chain, { account }: BackupListing): Promise<void> {
    if (account.start === undefined && account.changes.length === 0) return;
    const writer = await this.#appendTo(chain.account);
    await writer.appendBlock(Buffer.from(JSON.stringify(account)));
    await writer.sync();
    chain.account.sizeBytes = writer.size;
    chain.revision = account.changes.at(-1)?.revision ?? chain.revision;
  }

  async #appendTo({ name, sizeBytes }: Chain['account']): Promise<BlobWriter> {
    const { blobs } = this.#options;
    if ((await blobs.size(name)) >= sizeBytes) return new BlobWriter(blobs, name, sizeBytes);
    throw new BackupError(`${name} of the backup is missing or cut short; back up to a new folder`);
  }
}

function listedBytes({ chains }: BackupCatalog): number {
  const sizes = new Map(chains.flatMap(blobsOf).map(({ name, sizeBytes }) => [name, sizeBytes]));
  return [...sizes.values()].reduce((sum, size) => sum + size, 0);
}

/** The children of a split list the checkpoints of their parent. */
function distinct(checkpoints: readonly ListedCheckpoint[]): ListedCheckpoint[] {
  return [...new Map(checkpoints.map((checkpoint) => [checkpoint.name, checkpoint])).values()];
}

function hasCheckpoint({ checkpoints }: Chain, name: string): boolean {
  return checkpoints.some((known) => known.name === name);
}

/** Whether the listed logs continue the chain: they are of the same region, and leave no gap. */
function continues(chain: Chain, { origin, account, logs, copiedFrom }: BackupListing): boolean {
  if (origin !== chain.origin || account.start !== undefined) return false;
  const lengthOf = (lineage: readonly number[] = []): number => {
    const tails = lineage.map(
      (number) => (logs.find(({ partition }) => partition === number) ?? chain.logs[number])?.tail,
    );
    return tails.includes(undefined) ? 0 : tails.reduce((sum: number, tail = 0) => sum + tail, 0);
  };
  return logs.every(({ partition, head, tail }) => {
    const copied = chain.logs[partition]?.tail ?? lengthOf(copiedFrom?.[partition]);
    return head <= copied + 1 && copied <= tail;
  });
}
