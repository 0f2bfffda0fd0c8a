/**
 * A region that is new, or was away for long, may lack entries that its peers have trimmed from their logs.
 * It then downloads a *seed*: a peer's checkpoint of the partition. When the region reopens, the seed
 * replaces the partition's log, which must still be shorter than the seed's LSN. So local writes stop just
 * below that *ceiling*. An interrupted download is resumed. seed-source.ts is the serving side.
 */
import type { SeedingProgress } from '../../api/management/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Lsn, PartitionNumber } from '../../log/index.ts';
import { Checkpoint, parseCheckpointName, renamedCheckpoint } from '../../partition/index.ts';
import { TransferClient, TransferError } from '../../replication/index.ts';
import { type Cancel, type Network, sleep } from '../../runtime/index.ts';
import { copyBlob, PIECES_IN_FLIGHT } from './copy-blob.ts';
import type { Offer, SeedRequest } from './seed-source.ts';
import type { StorageContext } from './storage-options.ts';
import { listed, type TrimAnnouncer } from './trim-announcer.ts';

/** Not a failure: the region has copied checkpoints, and must reopen to install them. */
export class SeedsReadyError extends Error {
  override name = 'SeedsReadyError';
}

/** The limits on parallel copies, divided among the shards of a process. Each gets at least one of both. */
const PARALLEL = { partitions: 8, pieces: 64 };
const POLL_MS = 50;
/** Shorter than the silence after which a TransferClient gives up. */
const PING_MS = 2_000;
/** After this long without progress a piece counts as lost: pings end, and the client times out. */
const PIECE_WAIT_MS = 14_000;

/** Copies checkpoints of the partitions for which another region's log no longer reaches back far enough. */
export class Seeder {
  readonly #context: StorageContext;
  readonly #network: Network;
  /** By partition: the addresses of the regions that could not serve it from their logs. */
  readonly #wanted = new Map<PartitionNumber, Set<string>>();
  readonly #progress = new Map<PartitionNumber, SeedingProgress>();
  readonly #clients = new Set<TransferClient>();
  readonly #seeded = new Set<PartitionNumber>();
  readonly #announcer: TrimAnnouncer;
  /** By partition: the LSN of the seed that is being copied. A log that has reached it cannot skip to it. */
  readonly #ceilings = new Map<PartitionNumber, Lsn>();
  /** The partitions whose log grew past their last seed. They take no write during the next attempt. */
  readonly #overtaken = new Set<PartitionNumber>();

  constructor(context: StorageContext, network: Network, announcer: TrimAnnouncer) {
    this.#announcer = announcer;
    this.#context = context;
    this.#network = network;
  }

  want(partition: PartitionNumber, address: string): void {
    this.#wanted.set(partition, (this.#wanted.get(partition) ?? new Set<string>()).add(address));
  }

  /** @throws DatabaseError `ServiceUnavailable` if another write would make the partition's seed useless. */
  admitWrite(partition: PartitionNumber): void {
    const ceiling = this.#ceilings.get(partition);
    if (ceiling === undefined || this.#appliedLsn(partition) + 1 < ceiling) return;
    throw new DatabaseError(
      'ServiceUnavailable',
      `The region '${this.#context.region}' accepts writes to this partition again once it has caught up.`,
    );
  }

  #appliedLsn(partition: PartitionNumber): Lsn {
    return this.#context.host.get(partition)?.applied.lsn ?? 0;
  }

  get isDue(): boolean {
    return this.#wanted.size > 0;
  }

  /** Undefined when nothing is being copied. */
  get progress(): SeedingProgress | undefined {
    if (this.#progress.size === 0) return undefined;
    return [...this.#progress.values()].reduce((sum, one) => ({
      copiedBytes: sum.copiedBytes + one.copiedBytes,
      totalBytes: sum.totalBytes + one.totalBytes,
    }));
  }

  /** Tries every wanted partition once. Returns whether any seed is ready to be installed. */
  async run(): Promise<boolean> {
    // The workers share one iterator, which also reaches the partitions that are wanted meanwhile.
    const queue = this.#wanted.entries();
    const work = async () => {
      for (const [partition, addresses] of queue) {
        for (const address of addresses)
          if (!this.#seeded.has(partition)) await this.#seed(partition, address);
      }
    };
    const outcomes = await Promise.allSettled(Array.from({ length: this.#share('partitions') }, work));
    this.#wanted.clear();
    if (this.#seeded.size > 0) return true;
    this.#progress.clear();
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
    return false;
  }

  #share(of: keyof typeof PARALLEL): number {
    return Math.max(1, Math.floor(PARALLEL[of] / Math.max(1, this.#context.shares?.() ?? 1)));
  }

  stop(): void {
    for (const client of this.#clients) client.close();
  }

  /** Deletes unfinished copies: all, or those of one partition except `kept`. */
  async removeDownloads(partition?: PartitionNumber, kept?: string): Promise<void> {
    for (const name of await this.#downloads(partition))
      if (name !== kept) await this.#context.blobs.remove(name);
  }

  async #downloads(partition: PartitionNumber | undefined): Promise<string[]> {
    return (await this.#context.blobs.list()).filter((name) => {
      const parts = parseCheckpointName(name);
      return parts?.stage === 'download' && parts.partition === (partition ?? parts.partition);
    });
  }

  async #seed(partition: PartitionNumber, address: string): Promise<void> {
    if (this.#context.isStopped()) return;
    const client = new TransferClient<SeedRequest>(this.#context.runtime, this.#network, address);
    this.#clients.add(client);
    this.#progress.set(partition, { copiedBytes: 0, totalBytes: 0 });
    if (this.#overtaken.delete(partition)) this.#ceilings.set(partition, 0);
    try {
      const offer = await this.#negotiate(client, partition);
      if (offer.kind === 'checkpoint') await this.#download(client, partition, offer);
    } catch (error) {
      // The next attempt resumes the copy.
      if (!(error instanceof TransferError)) throw error;
    } finally {
      if (!this.#seeded.has(partition)) this.#ceilings.delete(partition);
      client.close();
      this.#clients.delete(client);
    }
  }

  async #negotiate(client: TransferClient<SeedRequest>, partition: PartitionNumber): Promise<Offer> {
    const { runtime, directory, host, origin } = this.#context;
    const [begun = ''] = await this.#downloads(partition);
    const resumes = parseCheckpointName(begun)?.id;
    for (;;) {
      const has = host.get(partition)?.applied.vector;
      if (has === undefined) return { kind: 'none' };
      const { epoch } = directory.state;
      const answer = await client.ask({
        kind: 'offer',
        partition,
        origin,
        epoch,
        vector: [...has.entries()],
        resumes,
      });
      const offer = JSON.parse(answer.toString()) as Offer;
      if (offer.kind !== 'wait') return offer;
      await sleep(runtime, POLL_MS);
    }
  }

  async #download(
    client: TransferClient<SeedRequest>,
    partition: PartitionNumber,
    { name, sizeBytes, itemBytes, mustAnnounce }: Extract<Offer, { kind: 'checkpoint' }>,
  ): Promise<void> {
    const { blobs, tally } = this.#context;
    const download = renamedCheckpoint(name, { partition, stage: 'download' });
    const lsn = parseCheckpointName(name)?.lsn ?? 0;
    if (this.#isOvertaken(partition, lsn)) return;
    if (!this.#ceilings.has(partition)) this.#ceilings.set(partition, lsn);
    await this.removeDownloads(partition, download);
    let stopPinging = this.#ping(client);
    const isCopied = await copyBlob({
      blobs,
      name: download,
      sizeBytes,
      read: (offset) => client.ask({ kind: 'read', name, offset }),
      piecesMax: () => Math.min(PIECES_IN_FLIGHT, this.#share('pieces')),
      onProgress: (copiedBytes) => {
        stopPinging();
        stopPinging = this.#ping(client);
        this.#progress.set(partition, { copiedBytes, totalBytes: sizeBytes });
        tally?.noteCopied(partition, (itemBytes * copiedBytes) / sizeBytes);
      },
    }).finally(() => stopPinging());
    if (!isCopied || this.#isOvertaken(partition, lsn)) return;
    if (mustAnnounce && !(await this.#announce(partition, download))) return;
    await blobs.rename(download, renamedCheckpoint(download, { stage: 'seed' }));
    this.#seeded.add(partition);
  }

  /** Keeps the connection from timing out with empty reads, while the source waits for its object store. */
  #ping(client: TransferClient<SeedRequest>): Cancel {
    const { runtime } = this.#context;
    const endMs = runtime.monotonicMs() + PIECE_WAIT_MS;
    let cancel: Cancel;
    const ping = () => {
      if (runtime.monotonicMs() < endMs) cancel = runtime.after(PING_MS, ping);
      void client.ask({ kind: 'read', name: '', offset: 0 });
    };
    cancel = runtime.after(PING_MS, ping);
    return () => cancel();
  }

  #isOvertaken(partition: PartitionNumber, seedLsn: Lsn): boolean {
    if (this.#appliedLsn(partition) >= seedLsn) this.#overtaken.add(partition);
    return this.#overtaken.has(partition);
  }

  async #announce(number: PartitionNumber, download: string): Promise<boolean> {
    const { position } = await Checkpoint.open(this.#context.blobs, download);
    const partition = this.#context.host.get(number);
    const of = partition && listed(this.#context, partition);
    return of !== undefined && this.#announcer.announce(of, position.vector);
  }
}
