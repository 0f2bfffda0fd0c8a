/**
 * Moves the old part of a shard's log from PostgreSQL to object storage, so that the database stays small.
 *
 * The database stores the log as *batches* of consecutive entries. Those older than `packAfterMs` are
 * uploaded together as a *pack*, and replaced by one row that refers to it. Batches carry no time, so the
 * offloader notes the tails of the logs at intervals (*offload rounds*): all up to an old round's tails is
 * old enough. It also moves out checkpoints (*blobs*) that the database still holds itself.
 */
import { crc32 } from 'node:zlib';
import { plainNameOf } from '../encryption/stream-blobs.ts';
import type { Batch, Lsn, PartitionNumber } from '../log.ts';
import { encodePackReference, isSealed, packReferenceOf, verifyBatch } from '../remote/batch.ts';
import type { RemoteLog } from '../remote/remote-log.ts';
import type { ObjectBlobs } from './object-blobs.ts';
import type { ObjectEngine } from './object-engine.ts';
import type { ObjectRows } from './object-rows.ts';
import type { ObjectAddress } from './object-store.ts';
import { encodePack } from './packs.ts';
import { Uploads } from './uploads.ts';

export interface OffloadStatus {
  /** The bytes of log and checkpoints in the database, as last measured. */
  readonly waitingBytes: number;
  /** 0 while the store works. */
  readonly outageMs: number;
  readonly problem?: string | undefined;
}

export interface OffloadRules {
  /** Whether a partition's log may be packed. */
  readonly mayPack: (partition: PartitionNumber) => boolean;
  /** Whether a blob of this name never changes. */
  readonly isFinal: (name: string) => boolean;
}

/** Batches are packed in this many rounds within `packAfterMs`. */
const ROUNDS = 4;
/** Measuring scans the stream's rows, so it is limited to this share of the time. */
const MEASURING_SHARE = 1 / 50;

/**
 * A leader's background work for one term: packs old batches into objects, and deletes unreferenced objects.
 */
export class Offloader {
  readonly blobs: ObjectBlobs;
  readonly #engine: ObjectEngine;
  readonly #log: RemoteLog;
  readonly #rows: ObjectRows;
  readonly #uploads: Uploads;
  #rules: OffloadRules | undefined;
  /** The tails of the logs at the start of each round, which tell the age of a batch. */
  readonly #rounds: { readonly atMs: number; readonly tails: ReadonlyMap<PartitionNumber, Lsn> }[] = [];
  /** For each partition, the last LSN that is old enough to pack, that is packed, and that was examined. */
  readonly #progress = new Map<PartitionNumber, { due: Lsn; packed: Lsn; seen: Lsn }>();
  readonly #dueAtMs: Record<'measure' | 'round' | 'moveOut' | 'collect', number>;
  #waitingBytes = 0;

  constructor(engine: ObjectEngine, log: RemoteLog) {
    const { storage, stream } = engine;
    const { claim, identity } = log.position;
    this.#engine = engine;
    this.#log = log;
    this.#rows = engine.objectRows(claim);
    this.blobs = engine.blobs(claim);
    // The identity keeps apart the objects of a stream with the same name in another database.
    const prefix = `${stream}/${identity}/`;
    this.#uploads = new Uploads({ storage, rows: this.#rows, prefix, confirm: () => log.flush() });
    const nowMs = storage.runtime.monotonicMs();
    const collect = nowMs + storage.runtime.random() * storage.limits.packAfterMs;
    this.#dueAtMs = { measure: nowMs, round: nowMs, moveOut: nowMs, collect };
  }

  /** Begins to upload. */
  enable(rules: OffloadRules): void {
    this.#rules = rules;
    this.blobs.uploads = this.#uploads;
  }

  status(): OffloadStatus {
    const { ageMs = 0, problem } = this.#engine.storage.outage ?? {};
    return { waitingBytes: this.#waitingBytes, outageMs: Math.ceil(ageMs), problem };
  }

  /** The store's endpoint; undefined until uploads are enabled. */
  get stagesAt(): string | undefined {
    return this.#rules && this.#engine.storage.store.endpoint;
  }

  /** Uploads bytes for a backup, which copies the object within the store. @throws ObjectOutageError */
  async stage(bytes: Uint8Array): Promise<ObjectAddress> {
    return this.#engine.storage.store.addressOf(await this.#uploads.stage(bytes));
  }

  /** Deletes the objects of a stream that was emptied, since it will have no leader again. */
  async erase(): Promise<void> {
    await this.#engine.purge();
    await this.#uploads.collect(Number.NEGATIVE_INFINITY);
  }

  /**
   * Runs the jobs that are due; call it about once a second. A failure stops no other job, and is thrown
   * last.
   */
  async tick(): Promise<void> {
    const { runtime, limits } = this.#engine.storage;
    const failures: unknown[] = [];
    const attempt = async (work: () => Promise<void>) => {
      if (this.#log.holdsLease()) await work().catch((error) => failures.push(error));
    };
    const whenDue = (job: 'moveOut' | 'collect', work: () => Promise<void>) =>
      attempt(async () => {
        if (runtime.monotonicMs() < this.#dueAtMs[job]) return;
        this.#dueAtMs[job] = runtime.monotonicMs() + limits.packAfterMs / ROUNDS;
        await work();
        this.#dueAtMs[job] = runtime.monotonicMs() + limits.collectEveryMs;
      });
    await attempt(() => this.#measure());
    const rules = this.#rules;
    if (rules !== undefined) {
      this.#noteAges(rules);
      for (const partition of this.#progress.keys()) await attempt(() => this.#pack(partition));
      await attempt(() => this.blobs.saveIdle());
      await attempt(() => this.#uploads.expireStaged());
      await whenDue('moveOut', () => this.blobs.moveOut((name) => rules.isFinal(plainNameOf(name))));
      await whenDue('collect', () => this.#uploads.collect(limits.collectAfterMs));
    }
    if (failures.length > 0) throw failures[0];
  }

  async #measure(): Promise<void> {
    const { runtime, limits } = this.#engine.storage;
    const startMs = runtime.monotonicMs();
    if (startMs < this.#dueAtMs.measure) return;
    this.#waitingBytes = await this.#rows.heldBytes().finally(() => {
      const pauseMs = (runtime.monotonicMs() - startMs) / MEASURING_SHARE;
      this.#dueAtMs.measure = startMs + Math.max(pauseMs, Math.min(10_000, limits.packAfterMs));
    });
  }

  /** A new leader does not know the ages, and counts them from the start of its term. */
  #noteAges({ mayPack }: OffloadRules): void {
    const { runtime, limits } = this.#engine.storage;
    const atMs = runtime.monotonicMs();
    if (atMs < this.#dueAtMs.round) return;
    this.#dueAtMs.round = atMs + limits.packAfterMs / ROUNDS;
    const partitions = this.#log.partitions().filter(mayPack);
    const tails = new Map(partitions.map((partition) => [partition, this.#log.tail(partition)]));
    this.#rounds.push({ atMs, tails });
    const old = this.#rounds.findLastIndex((round) => atMs - round.atMs >= limits.packAfterMs);
    for (const [partition, due] of this.#rounds.splice(0, old + 1).at(-1)?.tails ?? [])
      this.#progress.set(partition, { packed: 0, seen: 0, ...this.#progress.get(partition), due });
    for (const partition of this.#progress.keys())
      if (!tails.has(partition)) this.#progress.delete(partition);
  }

  async #pack(partition: PartitionNumber): Promise<void> {
    const { storage } = this.#engine;
    const progress = this.#progress.get(partition);
    while (progress !== undefined && progress.seen < progress.due && this.#log.holdsLease()) {
      storage.demand('write');
      const fromLsn = Math.max(progress.packed + 1, this.#log.head(partition));
      const { batches, bytes, reached, isLast } = await this.#gather(partition, fromLsn, progress.due);
      // Batches that are too small for an object wait for more.
      const waits = isLast && bytes < storage.limits.inlineBytes;
      if (!waits && batches.length > 0) await this.#upload(batches);
      progress.packed = waits ? (batches[0]?.firstLsn ?? reached + 1) - 1 : reached;
      if (isLast) progress.seen = progress.due;
      await this.#measure();
    }
  }

  /** Reads the next unpacked batches, up to a pack's size. `reached` is the last LSN that it has passed. */
  async #gather(partition: PartitionNumber, fromLsn: Lsn, dueLsn: Lsn) {
    const { database, storage } = this.#engine;
    const { packBytes } = storage.limits;
    const run = { batches: [] as Batch[], bytes: 0, reached: fromLsn - 1, isLast: true };
    while (run.reached < dueLsn) {
      const rows = await database.read(partition, run.reached + 1, packBytes - run.bytes);
      if (rows.length === 0) break;
      for (const row of rows) {
        if (row.lastLsn > dueLsn) return run;
        const isPacked = packReferenceOf(row) !== undefined;
        // A gap means that a trim overtook the read. A packed row comes from a pack whose outcome was
        // unknown.
        const endsRun = isPacked || row.firstLsn !== run.reached + 1;
        if (endsRun && run.batches.length > 0) return { ...run, isLast: false };
        run.reached = row.lastLsn;
        if (isPacked) continue;
        if (!isSealed(row)) verifyBatch(row);
        run.batches.push(row);
        run.bytes += row.data.length;
        if (run.bytes >= packBytes) return { ...run, isLast: false };
      }
    }
    return run;
  }

  #upload(batches: readonly Batch[]): Promise<void> {
    const { partition, firstLsn } = batches[0] as Batch;
    const { lastLsn } = batches.at(-1) as Batch;
    const bytes = encodePack(batches);
    return this.#uploads.create(bytes, (key) => {
      const reference = { key, sizeBytes: bytes.length, checksum: crc32(bytes) };
      const row = encodePackReference({ partition, firstLsn, lastLsn }, reference);
      return this.#engine.pack(this.#log.position.claim, row);
    });
  }
}
