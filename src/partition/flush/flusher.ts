/**
 * Writes dirty items to the store in batches, behind the log. The writes are already acknowledged, so no
 * client waits for a flush. The aims are to write few batches, never to store a position that the log does
 * not hold durably, and to work in the time that requests leave idle.
 *
 * One batch covers all partitions. It takes each one's *dirty* items (those newer in memory than in the
 * store) and its log position, waits until that position is durable, and commits items, index postings and
 * position atomically. Writers wait (*backpressure*) while too many bytes are dirty.
 */

import { isDeepStrictEqual } from 'node:util';
import { type Indexer, PostingGatherer } from '../../index/index.ts';
import { CLAIM_AWAITED, type Runtime, type SpareTime } from '../../runtime/index.ts';
import type { Store, StoreBatch } from '../../store/index.ts';
import type { DirtyItem } from '../cache/dirty-item.ts';
import { encodePosition, encodeVector, type Position } from '../codec/record.ts';
import { checkpointKey, heardKey, horizonKey, manifestKey, positionKey } from '../codec/store-key.ts';
import type { GarbageCollector } from '../gc/garbage-collector.ts';
import { encodeHorizon, type Horizon } from '../gc/horizon.ts';
import { listChanged } from '../indexing/graph-directory.ts';
import type { IndexCompactor } from '../indexing/index-compactor.ts';
import { convertSome, indexerOf, indexersByNumber, needsConversion } from '../indexing/index-conversion.ts';
import { encodeManifest, type IndexRules, type IndexRun } from '../indexing/index-runs.ts';
import { type SavedGraph, writeGraph } from '../indexing/stored-vectors.ts';
import type { DirtyKind, FlushablePartition } from '../partition-interfaces.ts';
import type { PartitionReader } from '../partition-reader.ts';
import { LinkChanges } from '../read/inherited-links.ts';
import type { RetryChanges } from '../write/retry-table.ts';
import { type ClaimChanges, writeClaims } from '../write/unique-index.ts';
import { RUN_POSTINGS, writeRun, writeViews } from './view-writes.ts';

/** A flush starts when the first dirty item has waited this long. Rewrites in that time are flushed once. */
const BATCH_DELAY_MS = 2_000;
/** A flush also starts at this many bytes. The allocator would retain the memory of a much larger batch. */
const BATCH_BYTES = 6 << 20;
/** The bytes that a dirty item costs in addition to its body, mostly for its index terms. */
const ITEM_OVERHEAD_BYTES = 3000;
/** How many items the flusher turns into store writes between two chances to yield. */
const PIECE_ITEMS = 4;
/** The same limit in postings, for items whose texts have thousands of words. */
const PIECE_POSTINGS = 256;
/**
 * New items are seldom rewritten soon, so waiting gains nothing, and a large batch delays the log's next
 * sync. They are flushed at this interval, once they make up this share of a full batch.
 */
const CREATED_EVERY_MS = 100;
const CREATED_SHARE_MIN = 1 / 4;
/** The flusher's claim on the event loop (see SpareTime) when the next batch fills during the current one. */
const CLAIM_BEHIND = 0.25;
/** After `scans` scans that each visit at least `dirtyItemsMin` dirty items, scans wait for a flush. */
const SCAN_BACKPRESSURE = { scans: 16, dirtyItemsMin: 256, waitMsMax: 1_000 };

export interface FlusherOptions {
  readonly runtime: Runtime;
  readonly spareTime: SpareTime;
  readonly store: Store;
  /** Writes wait while more than this many bytes are not yet in the store. */
  readonly dirtyBytesMax: number | (() => number);
  /** A flush starts when this many items are dirty. */
  readonly batchItems: number;
  readonly compactor: IndexCompactor;
  readonly collector: Pick<GarbageCollector, 'collectDirty'>;
  /** Called when the store fails. The flusher then stops. */
  readonly onFailed: (reason: unknown) => void;
}

type Turn = () => Promise<void>;

/** The dirty items of one partition that wait for the next batch. */
interface Backlog {
  items: number;
  bytes: number;
}

interface FlushBatch {
  readonly partition: FlushablePartition;
  readonly position: Position;
  /** The partition's indexer when the batch was taken. */
  readonly indexer: Indexer;
  readonly changes: readonly DirtyItem[];
  /** Undefined when the container has no unique keys. */
  readonly claims: ClaimChanges | undefined;
  readonly retries: RetryChanges | undefined;
  /** Undefined if the store already has the current horizon. */
  readonly horizon: Horizon | undefined;
  readonly graphs: readonly SavedGraph[];
}

export class Flusher {
  readonly #options: FlusherOptions;
  /** Empty between index runs. */
  readonly #postings = new PostingGatherer();
  #waiting = new Map<FlushablePartition, Backlog>();
  /** Partitions whose index is being converted to a new policy. Each batch converts some more items. */
  readonly #converting = new Set<FlushablePartition>();
  /** When the last batch was taken. */
  #takenMs = 0;
  #waitingItems = 0;
  /** How many items were created since the last batch was taken. */
  #createdItems = 0;
  #waitingBytes = 0;
  #flushingBytes = 0;
  #cancelTimer: (() => void) | undefined;
  #running: Promise<void> | undefined;
  /** Whether a caller is waiting for the running batch to end. */
  #isAwaited = false;
  #backpressureWaiters: (() => void)[] = [];
  /** Scans over many dirty items since the last batch, or the last wait for one. */
  #costlyScans = 0;
  #scanWait: Promise<void> | undefined;
  #isStopped = false;

  constructor(options: FlusherOptions) {
    this.#options = options;
  }

  /** Bytes that only the log and memory hold. */
  get dirtyBytes(): number {
    return this.#waitingBytes + this.#flushingBytes;
  }

  /** Records that an item of `partition` has changed, and schedules a flush. */
  markDirty(partition: FlushablePartition, bytes: number, kind: DirtyKind): void {
    const backlog = this.#backlogOf(partition);
    // An item that is written repeatedly counts once, because only its last state will reach the store.
    if (kind !== 'waiting') {
      const cost = bytes + ITEM_OVERHEAD_BYTES;
      backlog.items += 1;
      if (kind === 'created') this.#createdItems += 1;
      backlog.bytes += cost;
      this.#waitingItems += 1;
      this.#waitingBytes += cost;
    }
    this.#schedule();
  }

  #backlogOf(partition: FlushablePartition): Backlog {
    let backlog = this.#waiting.get(partition);
    if (backlog === undefined) {
      backlog = { items: 0, bytes: 0 };
      this.#waiting.set(partition, backlog);
    }
    return backlog;
  }

  /**
   * Schedules a flush of `partition` for something other than items, such as merged index runs or its
   * position.
   */
  markBehind(partition: FlushablePartition): void {
    this.#backlogOf(partition);
    this.#schedule();
  }

  /** Records that the index of `partition` must be converted to its current policy. */
  markConverting(partition: FlushablePartition): void {
    this.#converting.add(partition);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isStopped || this.#running !== undefined) return;
    const isConverting = this.#converting.size > 0;
    if (this.#waiting.size === 0 && !isConverting) return;
    if (isConverting || this.#backpressureWaiters.length > 0 || this.#isWorthABatch()) this.#start();
    else this.#cancelTimer ??= this.#options.runtime.after(BATCH_DELAY_MS, () => this.#start());
  }

  #isWorthABatch(): boolean {
    const { runtime, batchItems } = this.#options;
    if (this.#waitingItems >= batchItems || this.#waitingBytes >= BATCH_BYTES) return true;
    if (this.#createdItems < CREATED_SHARE_MIN * batchItems) return false;
    return runtime.monotonicMs() - this.#takenMs >= CREATED_EVERY_MS;
  }

  /** Removes the backlog of a partition that was dropped. */
  forget(partition: FlushablePartition): void {
    const { items, bytes } = this.#backlogOf(partition);
    this.#waitingItems -= items;
    this.#waitingBytes -= bytes;
    this.#waiting.delete(partition);
    this.#converting.delete(partition);
    // With nothing left to flush, no batch would end and wake the waiting writers.
    if (this.#hasRoom()) this.#releaseBackpressure();
  }

  #hasRoom(share = 1): boolean {
    const { dirtyBytesMax } = this.#options;
    return this.dirtyBytes <= (typeof dirtyBytesMax === 'number' ? dirtyBytesMax : dirtyBytesMax()) * share;
  }

  /**
   * Undefined if there is room for more dirty items. Otherwise resolves when the next batch ends, or when a
   * dropped partition frees room. `share` is the fraction of the room that the caller may use, from 0 to 1.
   */
  backpressure(share?: number): Promise<void> | undefined {
    if (this.#hasRoom(share)) return undefined;
    return new Promise((resolve) => {
      this.#backpressureWaiters.push(resolve);
      this.#schedule();
    });
  }

  /**
   * Counts a scan of `partition`; undefined if it may begin at once. Without the wait, concurrent scans would
   * take all the time that the flusher needs to make them cheap.
   */
  scanBackpressure(partition: PartitionReader): Promise<void> | undefined {
    const { scans, dirtyItemsMin, waitMsMax } = SCAN_BACKPRESSURE;
    if (partition.items.dirty.size < dirtyItemsMin || ++this.#costlyScans <= scans) return undefined;
    this.#scanWait ??= new Promise<void>((resolve) => {
      const cancel = this.#options.runtime.after(waitMsMax, resolve);
      this.#start();
      void this.batchEnd().finally(cancel).then(resolve);
    }).then(() => {
      this.#scanWait = undefined;
      this.#costlyScans = 0;
    });
    return this.#scanWait;
  }

  /**
   * Resolves when the running batch, if any, has ended. Unlike `drain`, it also resolves under steady load.
   */
  async batchEnd(): Promise<void> {
    this.#isAwaited = true;
    await this.#running;
  }

  /** Resolves when the store has what `partition` has applied by now, even under steady load. */
  async flush(partition: FlushablePartition): Promise<void> {
    if (partition.isEnded) return;
    this.markBehind(partition);
    // A batch that is under way may have been taken before this call.
    await this.#running;
    this.#start();
    await this.#running;
  }

  /** Flushes until nothing is dirty, including what becomes dirty meanwhile. */
  async drain(): Promise<void> {
    while (!this.#isStopped && (this.#running !== undefined || this.#waiting.size > 0)) {
      if (this.#running === undefined) this.#start();
      await this.batchEnd();
    }
  }

  /** Starts no further batch. Resolves when the running one has ended. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelTimer?.();
    this.#isAwaited = true;
    await this.#running;
    this.#releaseBackpressure();
  }

  #start(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    if (this.#isStopped || this.#running !== undefined) return;
    if (this.#waiting.size === 0 && this.#converting.size === 0) return;
    this.#isAwaited = false;
    this.#running = this.#runBatch(this.#options.spareTime.begin(() => this.#claim()))
      .catch((error: unknown) => {
        this.#isStopped = true;
        this.#options.onFailed(error);
      })
      .finally(() => {
        this.#running = undefined;
        this.#flushingBytes = 0;
        this.#costlyScans = 0;
        this.#releaseBackpressure();
        this.#schedule();
      });
  }

  /** The flusher's claim on the event loop; near zero while idle time is enough to keep up. See SpareTime. */
  #claim(): number {
    if (this.#isAwaited || this.#backpressureWaiters.length > 0) return CLAIM_AWAITED;
    const batches = Math.max(this.#waitingItems / this.#options.batchItems, this.#waitingBytes / BATCH_BYTES);
    const batchesBehind = batches + (this.#converting.size > 0 ? 1 : 0);
    return Math.min(CLAIM_AWAITED, CLAIM_BEHIND * batchesBehind ** 2);
  }

  #releaseBackpressure(): void {
    const waiters = this.#backpressureWaiters;
    this.#backpressureWaiters = [];
    for (const wake of waiters) wake();
  }

  async #runBatch(turn: Turn): Promise<void> {
    // Yield first: `#start` may run in the middle of a write, when position and items do not match.
    await turn();
    for (const partition of [...this.#waiting.keys()])
      await this.#options.collector.collectDirty(partition, turn);
    if (this.#isStopped) return;
    const feeds: FlushBatch[] = [];
    for (const partition of this.#converting) this.#backlogOf(partition);
    for (const partition of this.#waiting.keys()) feeds.push(takeBatch(partition));
    this.#waiting = new Map();
    this.#flushingBytes = this.#waitingBytes;
    this.#waitingItems = 0;
    this.#createdItems = 0;
    this.#takenMs = this.#options.runtime.monotonicMs();
    this.#waitingBytes = 0;
    const batch = this.#options.store.batch();
    const done: FlushBatch[] = [];
    for (const feed of feeds) {
      const { partition, position } = feed;
      // A position must be durable in the log before the store may claim it.
      if (!(await isSettled(partition, position))) continue;
      await this.#writePartition(feed, batch, turn);
      done.push(feed);
    }
    if (this.#isStopped) {
      await batch.abandon();
      return;
    }
    await batch.commit();
    for (const { partition } of done) {
      this.#options.compactor.settled(partition);
      // An index gets its rules with its first batch, so a policy change before then shows only now.
      if (needsConversion(partition) && !partition.isEnded) this.#converting.add(partition);
      else this.#converting.delete(partition);
    }
    // Until the partition is notified, the items stay dirty and shadow the store, so this loop may yield.
    let notified = 0;
    for (const { partition, position, changes, claims, retries, horizon } of done) {
      partition.stored.advance(position);
      if (horizon !== undefined) partition.stored.horizon.flushed(horizon);
      if (claims !== undefined) partition.items.unique?.flushed(claims);
      if (retries !== undefined) partition.retries.flushed(retries);
      for (const item of changes) {
        partition.stored.due.flushed(item);
        partition.items.flushed(item);
        if (++notified % PIECE_ITEMS === 0) await turn();
      }
    }
  }

  async #writePartition(
    { partition, position, changes, indexer, claims, retries, horizon, graphs }: FlushBatch,
    batch: StoreBatch,
    turn: Turn,
  ): Promise<void> {
    const { number } = partition;
    const { index } = partition.stored;
    const added: IndexRun[] = [];
    listInDirectories({ partition, changes, indexer }, this.#options.store, batch);
    const rules = await this.#convert(partition, indexer, added, batch, turn);
    const indexerAt = indexersByNumber(rules, indexer);
    const expiry = partition.expiry.isIndexed ? partition.expiry.basis : undefined;
    const postings = this.#postings;
    const links = new LinkChanges();
    let [itemsBefore, postingsBefore] = [0, 0];
    for (let place = 0; place < changes.length; place++) {
      const change = changes[place] as DirtyItem;
      const indexing = { indexerOf: indexerAt, expiry, postings, links };
      writeViews(number, { before: change.stored, after: change.view() }, indexing, batch);
      if (postings.size >= RUN_POSTINGS) {
        added.push(await this.#writeRun(partition, postings, batch, turn));
        postingsBefore = 0;
      }
      const items = place + 1 - itemsBefore;
      if (items < PIECE_ITEMS && postings.size - postingsBefore < PIECE_POSTINGS) continue;
      await turn();
      [itemsBefore, postingsBefore] = [place + 1, postings.size];
    }
    if (!postings.isEmpty) added.push(await this.#writeRun(partition, postings, batch, turn));
    if (added.length > 0 || index.hasFinished || !isDeepStrictEqual(rules, index.committed.rules)) {
      batch.set(manifestKey(number), encodeManifest(index.propose(added, rules)));
    }
    for (const { lsn, vector } of partition.durable.positions.after(partition.stored.position.lsn)) {
      batch.set(checkpointKey(number, lsn), encodeVector(vector));
    }
    links.write(number, batch);
    for (const graph of graphs) writeGraph(number, graph, this.#options.store, batch);
    if (claims !== undefined) writeClaims(number, claims, batch);
    if (retries !== undefined) await partition.retries.write(retries, position.time, batch);
    if (horizon !== undefined) batch.set(horizonKey(number), encodeHorizon(horizon));
    const { heard } = partition.stored.horizon;
    if (heard !== undefined) batch.set(heardKey(number), encodeHorizon(heard));
    batch.set(positionKey(number), encodePosition(position));
  }

  async #convert(
    partition: FlushablePartition,
    indexer: Indexer,
    added: IndexRun[],
    batch: StoreBatch,
    turn: Turn,
  ): Promise<IndexRules> {
    const { rules: known } = partition.stored.index.committed;
    if (known !== undefined && known.conversion === undefined && known.rules === indexer.rules) return known;
    const postings = this.#postings;
    const rules = await convertSome(partition, indexer, this.#options.store, { postings, batch }, turn);
    if (!postings.isEmpty) added.push(await this.#writeRun(partition, postings, batch, turn));
    return rules;
  }

  #writeRun(
    { number, stored: { index } }: FlushablePartition,
    postings: PostingGatherer,
    batch: StoreBatch,
    turn: Turn,
  ): Promise<IndexRun> {
    return writeRun({ number, id: index.takeId() }, postings, batch, turn);
  }
}

/** Only the vector indexes of the stored rules can have a saved graph. */
function listInDirectories(
  { partition, changes, indexer }: Pick<FlushBatch, 'partition' | 'changes' | 'indexer'>,
  store: Store,
  batch: StoreBatch,
): void {
  const numbersOf = () =>
    changes.flatMap(({ number, stored }) => number ?? stored?.visible?.incarnation ?? []);
  const { rules } = partition.stored.index.committed;
  for (const rule of indexerOf(rules?.rules ?? indexer.rules, indexer).vectors)
    listChanged({ partition: partition.number, rule, store }, numbersOf, batch);
}

/**
 * Waits until `position` is durable. False if the partition ended meanwhile, so its changes are discarded.
 */
async function isSettled(partition: FlushablePartition, position: Position): Promise<boolean> {
  try {
    await partition.settled(position.lsn);
    return !partition.isEnded;
  } catch {
    return false;
  }
}

/** Captures everything of one partition that the store lacks at this moment. */
function takeBatch(partition: FlushablePartition): FlushBatch {
  const changes = partition.items.dirty.feed();
  const position = partition.applied.copy();
  const claims = partition.items.unique?.takeChanges();
  const retries = partition.retries.takeChanges();
  const { indexer } = partition.indexes;
  const { horizon } = partition.stored;
  partition.stored.index.firstRules ??= indexer.rules;
  const graphs = partition.indexes.vectors?.takeGraphs() ?? [];
  return { partition, position, changes, claims, retries, indexer, horizon: horizon.unfed, graphs };
}
