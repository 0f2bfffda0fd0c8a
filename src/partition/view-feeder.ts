/**
 * Feeds the store behind the log. The log has already acknowledged, so nothing here is on a client's path:
 * what counts is that batches are few and large, that a batch never claims a position that the log does not
 * durably have, and that requests find the event loop free between slices of work.
 */
import { isDeepStrictEqual } from 'node:util';
import { assert, WeightedCache } from '../base/index.ts';
import { encodeFences, type Indexer, type PackedTerms, PostingGatherer } from '../index/index.ts';
import { type Runtime, Turns } from '../runtime/index.ts';
import type { Store, StoreBatch } from '../store/index.ts';
import { BatchPace } from './batch-pace.ts';
import type { DirtyItem } from './dirty-item.ts';
import { encodeHorizon, type Horizon } from './horizon.ts';
import type { IndexCompactor } from './index-compactor.ts';
import { convertSome, indexersByNumber, needsConversion } from './index-conversion.ts';
import { encodeManifest, type IndexRules, type IndexRun, newRun } from './index-runs.ts';
import type { Partition } from './partition.ts';
import { encodePosition, encodeVector, type Position } from './record.ts';
import {
  blockKey,
  checkpointKey,
  fencesKey,
  heardKey,
  horizonKey,
  manifestKey,
  positionKey,
} from './store-key.ts';
import { type ClaimChanges, writeClaims } from './unique-index.ts';
import { writeViews } from './view-writes.ts';

/** A batch is due when the first item has waited so long. What is written again meanwhile is fed once. */
const BATCH_DELAY_MS = 2_000;
/** What a dirty item costs beside its body, in bytes: its index terms above all. */
const ITEM_OVERHEAD_BYTES = 3000;
/** Items whose index terms are remembered, at half a kilobyte each. */
const RECENT_TERMS = 2048;
/** Items turned into store writes before the event loop gets its turn. */
const SLICE_ITEMS = 8;
/** The same of items whose texts have thousands of words. */
const SLICE_POSTINGS = 1_024;
/**
 * A batch may take this part of the time in which its items came: it keeps up with them, and what comes
 * meanwhile is less than a batch.
 */
const SPREAD_SHARE = 0.5;
/** Postings of a run, when a batch has more: sorting them must not hold up the event loop. */
const RUN_POSTINGS = 32_768;

export interface ViewFeederOptions {
  readonly runtime: Runtime;
  readonly store: Store;
  /** Writes wait while more than this many bytes are not yet in the store. */
  readonly dirtyBytesMax: number;
  /** A batch is due when so many items wait. */
  readonly batchItems: number;
  readonly compactor: IndexCompactor;
  /** The store failed: nothing more will be fed. */
  readonly onFailed: (reason: unknown) => void;
}

/** What one partition has waiting. */
interface Backlog {
  items: number;
  bytes: number;
}

interface Feed {
  readonly partition: Partition;
  readonly position: Position;
  /** The partition's, then. */
  readonly indexer: Indexer;
  readonly changes: readonly DirtyItem[];
  /** Undefined when the container has no unique keys. */
  readonly claims: ClaimChanges | undefined;
  /** Undefined when the store has it. */
  readonly horizon: Horizon | undefined;
}

export class ViewFeeder {
  readonly #options: ViewFeederOptions;
  readonly #turns: Turns;
  readonly #recentTerms = new WeightedCache<string, PackedTerms>(RECENT_TERMS);
  #waiting = new Map<Partition, Backlog>();
  /** Partitions whose index is being converted: each batch takes them a step on. */
  readonly #converting = new Set<Partition>();
  #waitingItems = 0;
  #waitingBytes = 0;
  #feedingBytes = 0;
  #cancelTimer: (() => void) | undefined;
  #running: Promise<void> | undefined;
  #pace: BatchPace | undefined;
  /** When the first of those that wait came. */
  #waitingSinceMs = 0;
  #roomWaiters: (() => void)[] = [];
  #isStopped = false;

  constructor(options: ViewFeederOptions) {
    this.#options = options;
    this.#turns = new Turns(options.runtime);
  }

  /** Bytes that only the log and memory hold. */
  get dirtyBytes(): number {
    return this.#waitingBytes + this.#feedingBytes;
  }

  /** Takes note that `partition` has something to feed. */
  markDirty(partition: Partition, bytes: number, isNew: boolean): void {
    const backlog = this.#backlogOf(partition);
    // An item that is written again and again waits once: only its last state will reach the store.
    if (isNew) {
      const cost = bytes + ITEM_OVERHEAD_BYTES;
      if (this.#waitingItems === 0) this.#waitingSinceMs = this.#options.runtime.monotonicMs();
      backlog.items += 1;
      backlog.bytes += cost;
      this.#waitingItems += 1;
      this.#waitingBytes += cost;
      if (this.#waitingItems >= this.#options.batchItems) this.#pace?.hurry();
    }
    this.#schedule();
  }

  #backlogOf(partition: Partition): Backlog {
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
  markBehind(partition: Partition): void {
    this.#backlogOf(partition);
    this.#schedule();
  }

  /** Takes note that the index of `partition` is not what its policy wants. */
  markConverting(partition: Partition): void {
    this.#converting.add(partition);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isStopped || this.#running !== undefined) return;
    const isConverting = this.#converting.size > 0;
    if (this.#waiting.size === 0 && !isConverting) return;
    const isFull = this.#waitingItems >= this.#options.batchItems;
    const isPressing = isFull || isConverting || this.#roomWaiters.length > 0;
    if (isPressing) this.#start();
    else this.#cancelTimer ??= this.#options.runtime.after(BATCH_DELAY_MS, () => this.#start());
  }

  /** The partition is dropped: what it had waiting is waited for no more. */
  forget(partition: Partition): void {
    const { items, bytes } = this.#backlogOf(partition);
    this.#waitingItems -= items;
    this.#waitingBytes -= bytes;
    this.#waiting.delete(partition);
    this.#converting.delete(partition);
    // Else nobody might: without anything to feed no batch comes whose end could wake them.
    if (this.#hasRoom()) this.#wakeRoomWaiters();
  }

  #hasRoom(share = 1): boolean {
    return this.dirtyBytes <= this.#options.dirtyBytesMax * share;
  }

  /**
   * Resolves when there is room for more dirty items, or was when a batch ended; undefined when there is.
   * `share`: how much of the room the caller may take up, from 0 to 1.
   */
  room(share?: number): Promise<void> | undefined {
    if (this.#hasRoom(share)) return undefined;
    return new Promise((resolve) => {
      this.#roomWaiters.push(resolve);
      this.#pace?.hurry();
      this.#schedule();
    });
  }

  /**
   * Resolves when the batch under way, if there is one, is through. Under steady load `drain` could last
   * for ever.
   */
  async batchEnd(): Promise<void> {
    this.#pace?.hurry();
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
    this.#pace?.hurry();
    await this.#running;
    this.#wakeRoomWaiters();
  }

  #start(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    if (this.#isStopped || this.#running !== undefined) return;
    if (this.#waiting.size === 0 && this.#converting.size === 0) return;
    this.#pace = this.#newPace();
    this.#running = this.#feed(this.#pace)
      .catch((error: unknown) => {
        this.#isStopped = true;
        this.#options.onFailed(error);
      })
      .finally(() => {
        this.#running = undefined;
        this.#feedingBytes = 0;
        this.#wakeRoomWaiters();
        this.#schedule();
      });
  }

  #newPace(): BatchPace {
    const { runtime } = this.#options;
    const waitedMs = this.#waitingItems === 0 ? 0 : runtime.monotonicMs() - this.#waitingSinceMs;
    const isPressing = this.#converting.size > 0 || this.#roomWaiters.length > 0;
    const spreadMs = isPressing ? 0 : SPREAD_SHARE * waitedMs;
    return new BatchPace(runtime, { spreadMs, pieces: Math.max(1, this.#waitingItems) });
  }

  #wakeRoomWaiters(): void {
    const waiters = this.#roomWaiters;
    this.#roomWaiters = [];
    for (const wake of waiters) wake();
  }

  async #feed(pace: BatchPace): Promise<void> {
    // Never in the middle of somebody's write: position and items must belong together.
    await this.#turn();
    if (this.#isStopped) return;
    const feeds: Feed[] = [];
    for (const partition of this.#converting) this.#backlogOf(partition);
    for (const partition of this.#waiting.keys()) feeds.push(takeFeed(partition));
    this.#waiting = new Map();
    this.#feedingBytes = this.#waitingBytes;
    this.#waitingItems = 0;
    this.#waitingBytes = 0;
    const batch = this.#options.store.batch();
    const done: Feed[] = [];
    for (const feed of feeds) {
      const { partition, position } = feed;
      // A position must be durable in the log before the store may claim it.
      if (!(await isSettled(partition, position))) continue;
      await this.#writeFeed(feed, batch, pace);
      done.push(feed);
    }
    if (this.#isStopped) {
      await batch.abandon();
      return;
    }
    await batch.commit();
    for (const { partition } of done) {
      this.#options.compactor.settled(partition);
      if (!needsConversion(partition)) this.#converting.delete(partition);
    }
    // Until the partition is told, the items stay dirty and hide what the store has: there is no hurry.
    let told = 0;
    for (const { partition, position, changes, claims, horizon } of done) {
      partition.fedUpTo(position);
      if (horizon !== undefined) partition.horizon.fed(horizon);
      if (claims !== undefined) partition.unique?.fed(claims);
      for (const item of changes) {
        partition.fedItem(item);
        if (++told % SLICE_ITEMS === 0) await this.#turn();
      }
    }
  }

  async #writeFeed(
    { partition, position, changes, indexer, claims, horizon }: Feed,
    batch: StoreBatch,
    pace: BatchPace,
  ): Promise<void> {
    const { number, index } = partition;
    const added: IndexRun[] = [];
    const rules = await this.#convert(partition, indexer, added, batch);
    const indexerOf = indexersByNumber(rules, indexer);
    const { isIndexed: keepsExpiry } = partition.expiry;
    let postings = new PostingGatherer();
    let [itemsBefore, postingsBefore] = [0, 0];
    for (let place = 0; place < changes.length; place++) {
      const change = changes[place] as DirtyItem;
      const terms = (by: Indexer) => change.termsBy(by);
      const indexing = { indexerOf, recent: this.#recentTerms, keepsExpiry, postings };
      writeViews(number, { before: change.stored, after: change.view(), terms }, indexing, batch);
      if (postings.size >= RUN_POSTINGS) {
        added.push(await this.#writeRun(partition, postings, batch));
        postings = new PostingGatherer();
        postingsBefore = 0;
      }
      const items = place + 1 - itemsBefore;
      if (items < SLICE_ITEMS && postings.size - postingsBefore < SLICE_POSTINGS) continue;
      await pace.worked(items);
      [itemsBefore, postingsBefore] = [place + 1, postings.size];
    }
    if (!postings.isEmpty) added.push(await this.#writeRun(partition, postings, batch));
    if (added.length > 0 || index.hasFinished || !isDeepStrictEqual(rules, index.committed.rules)) {
      batch.set(manifestKey(number), encodeManifest(index.propose(added, rules)));
    }
    for (const { lsn, vector } of partition.positions.after(partition.fed.lsn)) {
      batch.set(checkpointKey(number, lsn), encodeVector(vector));
    }
    if (claims !== undefined) writeClaims(number, claims, batch);
    if (horizon !== undefined) batch.set(horizonKey(number), encodeHorizon(horizon));
    const { heard } = partition.horizon;
    if (heard !== undefined) batch.set(heardKey(number), encodeHorizon(heard));
    batch.set(positionKey(number), encodePosition(position));
  }

  async #convert(
    partition: Partition,
    indexer: Indexer,
    added: IndexRun[],
    batch: StoreBatch,
  ): Promise<IndexRules> {
    const { rules: known } = partition.index.committed;
    if (known !== undefined && known.conversion === undefined && known.rules === indexer.rules) return known;
    // Terms that were remembered are those of other rules.
    this.#recentTerms.clear();
    const postings = new PostingGatherer();
    const rules = await convertSome(partition, indexer, this.#options.store, postings, () => this.#turn());
    if (!postings.isEmpty) added.push(await this.#writeRun(partition, postings, batch));
    return rules;
  }

  async #writeRun(
    { number, index }: Partition,
    postings: PostingGatherer,
    batch: StoreBatch,
  ): Promise<IndexRun> {
    const id = index.takeId();
    const emit = (place: number, block: Buffer) => batch.set(blockKey(number, id, place), block);
    const { fences, bytes } = await postings.build(emit, this.#turns.begin());
    if (fences.terms.length > 1) batch.set(fencesKey(number, id), encodeFences(fences));
    return newRun(id, fences, bytes);
  }

  #turn(): Promise<void> {
    return new Promise((resolve) => this.#options.runtime.soon(resolve));
  }
}

/** False when the partition ended meanwhile: it was dropped, and what it held goes nowhere. */
async function isSettled(partition: Partition, position: Position): Promise<boolean> {
  try {
    await partition.settled(position.lsn);
    return !partition.isEnded;
  } catch {
    return false;
  }
}

/** Everything of one partition that the store lacks, as of now. */
function takeFeed(partition: Partition): Feed {
  const changes = partition.dirty.feed();
  const { documents } = partition.cache;
  documents.batches += 1;
  for (const { stored, number } of changes) {
    if (stored?.visible !== undefined) documents.drop(stored.visible.incarnation);
    if (number !== undefined) documents.drop(number);
  }
  const position = partition.position();
  assert(position.lsn >= partition.fed.lsn, 'the store never goes back');
  const claims = partition.unique?.takeChanges();
  const { indexer, horizon } = partition;
  return { partition, position, changes, claims, indexer, horizon: horizon.unfed };
}
