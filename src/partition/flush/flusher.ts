/**
 * Feeds the store behind the log. The log has already acknowledged, so nothing here is on a client's path:
 * what counts is that batches are few, that a batch never claims a position that the log does not durably
 * have, and that the work is done in the time that requests leave.
 */

import { isDeepStrictEqual } from 'node:util';
import { assert } from '../../base/index.ts';
import { type Indexer, PostingGatherer } from '../../index/index.ts';
import { CLAIM_AWAITED, type Runtime, type SpareTime } from '../../runtime/index.ts';
import type { Store, StoreBatch } from '../../store/index.ts';
import type { DirtyItem } from '../cache/dirty-item.ts';
import { encodePosition, encodeVector, type Position } from '../codec/record.ts';
import { checkpointKey, heardKey, horizonKey, manifestKey, positionKey } from '../codec/store-key.ts';
import { encodeHorizon, type Horizon } from '../gc/horizon.ts';
import type { IndexCompactor } from '../indexing/index-compactor.ts';
import { convertSome, indexersByNumber, needsConversion } from '../indexing/index-conversion.ts';
import { encodeManifest, type IndexRules, type IndexRun } from '../indexing/index-runs.ts';
import type { FlushablePartition, PartitionReader } from '../partition-interfaces.ts';
import type { DirtyKind } from '../partition-options.ts';
import { LinkChanges } from '../read/inherited-links.ts';
import type { RetryChanges } from '../write/retry-table.ts';
import { type ClaimChanges, writeClaims } from '../write/unique-index.ts';
import { RUN_POSTINGS, writeRun, writeViews } from './view-writes.ts';

/** A batch is due when the first item has waited so long. What is written again meanwhile is fed once. */
const BATCH_DELAY_MS = 2_000;
/** So is one of so many bytes. The allocator keeps the memory of a much larger batch long after it. */
const BATCH_BYTES = 6 << 20;
/** What a dirty item costs beside its body, in bytes: its index terms above all. */
const ITEM_OVERHEAD_BYTES = 3000;
/** Items turned into store writes before the flusher asks whether it may go on. */
const PIECE_ITEMS = 4;
/** The same of items whose texts have thousands of words. */
const PIECE_POSTINGS = 256;
/**
 * New items are seldom written again soon, so they gain nothing by waiting, and the log's next sync waits
 * while the disk takes a large batch. They are fed this often, when they make this part of a full batch.
 */
const CREATED_EVERY_MS = 100;
const CREATED_SHARE_MIN = 1 / 4;
/** What the flusher claims of a busy event loop when another batch is full before this one is through. */
const CLAIM_BEHIND = 0.25;
/** After so many scans that each visit so many dirty items, they wait for a flush. */
const SCAN_BACKPRESSURE = { scans: 16, dirtyItemsMin: 256, waitMsMax: 1_000 };

export interface FlusherOptions {
  readonly runtime: Runtime;
  readonly spareTime: SpareTime;
  readonly store: Store;
  /** Writes wait while more than this many bytes are not yet in the store. */
  readonly dirtyBytesMax: number | (() => number);
  /** A batch is due when so many items wait. */
  readonly batchItems: number;
  readonly compactor: IndexCompactor;
  /** The store failed: nothing more will be fed. */
  readonly onFailed: (reason: unknown) => void;
}

type Turn = () => Promise<void>;

/** What one partition has waiting. */
interface Backlog {
  items: number;
  bytes: number;
}

interface FlushBatch {
  readonly partition: FlushablePartition;
  readonly position: Position;
  /** The partition's, then. */
  readonly indexer: Indexer;
  readonly changes: readonly DirtyItem[];
  /** Undefined when the container has no unique keys. */
  readonly claims: ClaimChanges | undefined;
  readonly retries: RetryChanges | undefined;
  /** Undefined when the store has it. */
  readonly horizon: Horizon | undefined;
}

export class Flusher {
  readonly #options: FlusherOptions;
  /** Empty between the runs. */
  readonly #postings = new PostingGatherer();
  #waiting = new Map<FlushablePartition, Backlog>();
  /** Partitions whose index is being converted: each batch takes them a step on. */
  readonly #converting = new Set<FlushablePartition>();
  /** When the last batch was taken. */
  #takenMs = 0;
  #waitingItems = 0;
  /** Items that were created since then. */
  #createdItems = 0;
  #waitingBytes = 0;
  #feedingBytes = 0;
  #cancelTimer: (() => void) | undefined;
  #running: Promise<void> | undefined;
  /** Whether somebody waits for the end of the batch under way. */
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
    return this.#waitingBytes + this.#feedingBytes;
  }

  /** Takes note that `partition` has something to feed. */
  markDirty(partition: FlushablePartition, bytes: number, kind: DirtyKind): void {
    const backlog = this.#backlogOf(partition);
    // An item that is written again and again waits once: only its last state will reach the store.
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
   * Takes note that the store lacks something of `partition` beside items: a merger of its index, or how far
   * it has come.
   */
  markBehind(partition: FlushablePartition): void {
    this.#backlogOf(partition);
    this.#schedule();
  }

  /** Takes note that the index of `partition` is not what its policy wants. */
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

  /** The partition is dropped: what it had waiting is waited for no more. */
  forget(partition: FlushablePartition): void {
    const { items, bytes } = this.#backlogOf(partition);
    this.#waitingItems -= items;
    this.#waitingBytes -= bytes;
    this.#waiting.delete(partition);
    this.#converting.delete(partition);
    // Else nobody might: without anything to feed no batch comes whose end could wake them.
    if (this.#hasRoom()) this.#releaseBackpressure();
  }

  #hasRoom(share = 1): boolean {
    const { dirtyBytesMax } = this.#options;
    return this.dirtyBytes <= (typeof dirtyBytesMax === 'number' ? dirtyBytesMax : dirtyBytesMax()) * share;
  }

  /**
   * Resolves when there is room for more dirty items, or was when a batch ended; undefined when there is.
   * `share`: how much of the room the caller may take up, from 0 to 1.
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
    if (partition.dirty.size < dirtyItemsMin || ++this.#costlyScans <= scans) return undefined;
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
   * Resolves when the batch under way, if there is one, is through. Under steady load `drain` could last
   * for ever.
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

  /** Feeds everything that is dirty now, and what becomes dirty meanwhile. */
  async drain(): Promise<void> {
    while (!this.#isStopped && (this.#running !== undefined || this.#waiting.size > 0)) {
      if (this.#running === undefined) this.#start();
      await this.batchEnd();
    }
  }

  /** No batch starts any more; resolves when the one under way is through. */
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
    this.#running = this.#feed(this.#options.spareTime.begin(() => this.#claim()))
      .catch((error: unknown) => {
        this.#isStopped = true;
        this.#options.onFailed(error);
      })
      .finally(() => {
        this.#running = undefined;
        this.#feedingBytes = 0;
        this.#costlyScans = 0;
        this.#releaseBackpressure();
        this.#schedule();
      });
  }

  /** Next to nothing while the flusher keeps up in the time that requests leave; see SpareTime. */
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

  async #feed(turn: Turn): Promise<void> {
    // Never in the middle of somebody's write: position and items must belong together.
    await turn();
    if (this.#isStopped) return;
    const feeds: FlushBatch[] = [];
    for (const partition of this.#converting) this.#backlogOf(partition);
    for (const partition of this.#waiting.keys()) feeds.push(takeFeed(partition));
    this.#waiting = new Map();
    this.#feedingBytes = this.#waitingBytes;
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
      await this.#writeFeed(feed, batch, turn);
      done.push(feed);
    }
    if (this.#isStopped) {
      await batch.abandon();
      return;
    }
    await batch.commit();
    for (const { partition } of done) {
      this.#options.compactor.settled(partition);
      // Before its first batch an index has no rules that a new policy could have differed from.
      if (needsConversion(partition) && !partition.isEnded) this.#converting.add(partition);
      else this.#converting.delete(partition);
    }
    // Until the partition is told, the items stay dirty and hide what the store has: there is no hurry.
    let told = 0;
    for (const { partition, position, changes, claims, retries, horizon } of done) {
      partition.flushedUpTo(position);
      if (horizon !== undefined) partition.horizon.flushed(horizon);
      if (claims !== undefined) partition.unique?.flushed(claims);
      if (retries !== undefined) partition.retries.flushed(retries);
      for (const item of changes) {
        partition.flushedItem(item);
        if (++told % PIECE_ITEMS === 0) await turn();
      }
    }
  }

  async #writeFeed(
    { partition, position, changes, indexer, claims, retries, horizon }: FlushBatch,
    batch: StoreBatch,
    turn: Turn,
  ): Promise<void> {
    const { number, index } = partition;
    const added: IndexRun[] = [];
    const rules = await this.#convert(partition, indexer, added, batch, turn);
    const indexerOf = indexersByNumber(rules, indexer);
    const expiry = partition.expiry.isIndexed ? partition.expiry.basis : undefined;
    const postings = this.#postings;
    const links = new LinkChanges();
    let [itemsBefore, postingsBefore] = [0, 0];
    for (let place = 0; place < changes.length; place++) {
      const change = changes[place] as DirtyItem;
      const indexing = { indexerOf, expiry, postings, links };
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
    for (const { lsn, vector } of partition.positions.after(partition.flushed.lsn)) {
      batch.set(checkpointKey(number, lsn), encodeVector(vector));
    }
    links.write(number, batch);
    if (claims !== undefined) writeClaims(number, claims, batch);
    if (retries !== undefined) await partition.retries.write(retries, position.time, batch);
    if (horizon !== undefined) batch.set(horizonKey(number), encodeHorizon(horizon));
    const { heard } = partition.horizon;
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
    const { rules: known } = partition.index.committed;
    if (known !== undefined && known.conversion === undefined && known.rules === indexer.rules) return known;
    const postings = this.#postings;
    const rules = await convertSome(partition, indexer, this.#options.store, postings, turn);
    if (!postings.isEmpty) added.push(await this.#writeRun(partition, postings, batch, turn));
    return rules;
  }

  #writeRun(
    { number, index }: FlushablePartition,
    postings: PostingGatherer,
    batch: StoreBatch,
    turn: Turn,
  ): Promise<IndexRun> {
    return writeRun({ number, id: index.takeId() }, postings, batch, turn);
  }
}

/** False when the partition ended meanwhile: it was dropped, and what it held goes nowhere. */
async function isSettled(partition: FlushablePartition, position: Position): Promise<boolean> {
  try {
    await partition.settled(position.lsn);
    return !partition.isEnded;
  } catch {
    return false;
  }
}

/** Everything of one partition that the store lacks, as of now. */
function takeFeed(partition: FlushablePartition): FlushBatch {
  const changes = partition.dirty.feed();
  const position = partition.applied.copy();
  assert(position.lsn >= partition.flushed.lsn, 'the store never goes back');
  const claims = partition.unique?.takeChanges();
  const retries = partition.retries.takeChanges();
  const { indexer, horizon } = partition;
  partition.index.firstRules ??= indexer.rules;
  return { partition, position, changes, claims, retries, indexer, horizon: horizon.unfed };
}
