/**
 * Writes dirty items to the store in batches, behind the log. The writes are already acknowledged, so no
 * client waits for a flush. The aims are to write few batches, never to store a position that the log does
 * not hold durably, and to work in the time that requests leave idle.
 *
 * One batch covers all partitions. It takes each one's *dirty* items (those newer in memory than in the
 * store) and its log position, waits until that position is durable, and commits items, index postings and
 * position atomically. Writers that outrun the flusher are slowed down to its speed (*backpressure*).
 */

import { CLAIM_AWAITED, type CooperativeScheduler, PacedGate, type Runtime } from '../../runtime/index.ts';
import type { Store } from '../../store/index.ts';
import type { Position } from '../codec/record.ts';
import type { GarbageCollector } from '../gc/garbage-collector.ts';
import type { DirtyKind, FlushablePartition } from '../partition-interfaces.ts';
import { unfinishedIn } from '../partition-reader.ts';
import { BatchWriter, type FlushBatch, takeBatch } from './batch-writer.ts';
import type { IndexCompactor } from './index-compactor.ts';
import { needsConversion } from './index-conversion.ts';
import { Overdraft } from './overdraft.ts';
import { WritePace } from './write-pace.ts';

/** A flush starts when the first dirty item has waited this long. Rewrites in that time are flushed once. */
const BATCH_DELAY_MS = 2_000;
/** Each flush writes an item whole, so a backlog of large, updated items waits this much longer. */
const LARGE_UPDATES = { meanBytesMin: 256 << 10, delayMs: 8_000 };
/** A flush also starts at this many bytes. The allocator would retain the memory of a much larger batch. */
const BATCH_BYTES = 6 << 20;
/** The bytes that a dirty item costs in addition to its body, mostly for its index terms. */
const ITEM_OVERHEAD_BYTES = 3000;
/** How many items the flusher marks as stored between two chances to yield. */
const PIECE_ITEMS = 4;
/**
 * New items are seldom rewritten soon, so waiting gains nothing, and a large batch delays the log's next
 * sync. They are flushed at this interval, once they make up this share of a full batch.
 */
const CREATED_EVERY_MS = 100;
const CREATED_SHARE_MIN = 1 / 4;
/** The flusher's claim on the event loop when the next batch fills during the current one. */
const CLAIM_BEHIND = 0.25;
/** Its claim during an index build, which then gets half the time that the scans beside it get. */
const CLAIM_CONVERTING = 0.5;

export interface FlusherOptions {
  readonly runtime: Runtime;
  readonly scheduler: CooperativeScheduler;
  readonly store: Store;
  /** Writes wait while more than this many bytes are not yet in the store. */
  readonly dirtyBytesMax: number | (() => number);
  /** A flush starts when this many items are dirty. */
  readonly batchItems: number;
  readonly compactor: IndexCompactor;
  readonly collector: Pick<GarbageCollector, 'collectDirty'>;
  /** Suspends the partition if the error is damage to its views, and throws any other error. */
  readonly onError: (partition: FlushablePartition, error: unknown) => void;
  /** Called when the store fails. The flusher then stops. */
  readonly onFailed: (reason: unknown) => void;
}

/** The dirty items of one partition that wait for the next batch. */
interface Backlog {
  items: number;
  bytes: number;
}

export class Flusher {
  readonly #options: FlusherOptions;
  readonly #writer: BatchWriter;
  readonly #dirtyBytesMax: () => number;
  readonly #overdraft = new Overdraft();
  readonly #pace = new WritePace();
  readonly #gate: PacedGate;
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
  /** Background work that waits for the end of a batch. */
  #backpressureWaiters: (() => void)[] = [];
  #isStopped = false;

  constructor(options: FlusherOptions) {
    this.#options = options;
    const { dirtyBytesMax } = options;
    this.#dirtyBytesMax = typeof dirtyBytesMax === 'number' ? () => dirtyBytesMax : dirtyBytesMax;
    this.#writer = new BatchWriter(options.store);
    const now = (): number => options.runtime.monotonicMs();
    this.#gate = new PacedGate(options.runtime, () =>
      this.#isStopped ? 0 : this.#pace.delayMs(now, this.#countedBytes, this.#dirtyBytesMax()),
    );
  }

  /** Bytes that only the log and memory hold. */
  get dirtyBytes(): number {
    return this.#waitingBytes + this.#flushingBytes;
  }

  /** Records that an item of `partition` has changed, and schedules a flush. */
  markDirty(partition: FlushablePartition, bytes: number, kind: DirtyKind): void {
    if (partition.damage !== undefined) return;
    const backlog = this.#backlogOf(partition);
    // An item that is written repeatedly counts once, because only its last state will reach the store.
    if (kind !== 'waiting') {
      const cost = bytes + ITEM_OVERHEAD_BYTES;
      backlog.items += 1;
      if (kind === 'created') this.#createdItems += 1;
      backlog.bytes += cost;
      this.#waitingItems += 1;
      this.#waitingBytes += cost;
      this.#overdraft.add(partition.applied, cost, this.#dirtyBytesMax);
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
    if (partition.damage !== undefined) return;
    this.#backlogOf(partition);
    this.#schedule();
  }

  /** Records that the index of `partition` must be converted to its current policy. */
  markConverting(partition: FlushablePartition): void {
    if (partition.damage !== undefined) return;
    this.#converting.add(partition);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isStopped || this.#running !== undefined) return;
    const isConverting = this.#converting.size > 0;
    if (this.#waiting.size === 0 && !isConverting) return;
    if (isConverting || this.#hasWaiters || this.#isWorthABatch()) this.#start();
    else this.#cancelTimer ??= this.#options.runtime.after(BATCH_DELAY_MS, () => this.#onDelay());
  }

  #onDelay(): void {
    const { meanBytesMin, delayMs } = LARGE_UPDATES;
    if (this.#createdItems > 0 || this.#waitingBytes <= this.#waitingItems * meanBytesMin) this.#start();
    else this.#cancelTimer = this.#options.runtime.after(delayMs, () => this.#start());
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

  get #countedBytes(): number {
    return this.dirtyBytes - this.#overdraft.bytes;
  }

  get #hasWaiters(): boolean {
    return this.#gate.hasWaiters || this.#backpressureWaiters.length > 0;
  }

  #hasRoom(share = 1): boolean {
    return this.#countedBytes <= this.#dirtyBytesMax() * share;
  }

  /** Resolves when a writer may go on, at the latest when the next batch ends; undefined if it may now. */
  backpressure(): Promise<void> | undefined {
    const waiting = this.#gate.wait();
    if (waiting !== undefined) this.#schedule();
    return waiting;
  }

  /**
   * For background work: undefined while the dirty items take at most `share` of their room. Otherwise
   * resolves when the next batch ends, or when a dropped partition frees room.
   */
  awaitRoom(share: number): Promise<void> | undefined {
    if (this.#hasRoom(share)) return undefined;
    return new Promise((resolve) => {
      this.#backpressureWaiters.push(resolve);
      this.#schedule();
    });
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
    const { runtime } = this.#options;
    this.#running = this.#runBatch(this.#options.scheduler.beginInBackground(() => this.#claim()))
      .catch((error: unknown) => {
        this.#isStopped = true;
        this.#options.onFailed(error);
      })
      .finally(() => {
        this.#running = undefined;
        this.#pace.end(runtime.monotonicMs(), this.#flushingBytes);
        this.#flushingBytes = 0;
        this.#overdraft.noteBatchEnded();
        this.#releaseBackpressure();
        this.#schedule();
      });
  }

  /** The flusher's claim on the event loop; near zero while idle time is enough to keep up. */
  #claim(): number {
    if (this.#isAwaited || this.#hasWaiters || this.#overdraft.bytes > 0) return CLAIM_AWAITED;
    const batches = Math.max(this.#waitingItems / this.#options.batchItems, this.#waitingBytes / BATCH_BYTES);
    if (this.#converting.size === 0) return Math.min(CLAIM_AWAITED, CLAIM_BEHIND * batches ** 2);
    return Math.min(CLAIM_AWAITED, Math.max(CLAIM_CONVERTING, CLAIM_BEHIND * (batches + 1) ** 2));
  }

  #releaseBackpressure(): void {
    const waiters = this.#backpressureWaiters;
    this.#backpressureWaiters = [];
    this.#gate.release();
    for (const wake of waiters) wake();
  }

  async #runBatch(turn: () => Promise<void>): Promise<void> {
    // Yield first: `#start` may run in the middle of a write, when position and items do not match.
    await turn();
    const { collector, onError } = this.#options;
    for (const partition of [...this.#waiting.keys()])
      await collector.collectDirty(partition, turn).catch((error: unknown) => onError(partition, error));
    const unfinished = () => unfinishedIn([...this.#waiting.keys(), ...this.#converting]);
    for (let wait = unfinished(); wait !== undefined; wait = unfinished()) await wait;
    if (this.#isStopped) return;
    const feeds: FlushBatch[] = [];
    for (const partition of this.#converting) this.#backlogOf(partition);
    for (const partition of this.#waiting.keys()) feeds.push(takeBatch(partition));
    this.#waiting = new Map();
    this.#flushingBytes = this.#waitingBytes;
    this.#overdraft.noteBatchTaken();
    this.#waitingItems = 0;
    this.#createdItems = 0;
    this.#takenMs = this.#options.runtime.monotonicMs();
    this.#waitingBytes = 0;
    this.#pace.begin(this.#takenMs, this.#countedBytes);
    const batch = this.#options.store.batch();
    const done: FlushBatch[] = [];
    for (const feed of feeds) {
      const { partition, position } = feed;
      // A position must be durable in the log before the store may claim it.
      if (!(await isSettled(partition, position))) continue;
      await this.#writer.write(feed, batch, turn).catch((error: unknown) => onError(partition, error));
      if (partition.damage === undefined) done.push(feed);
      else this.#writer.retract(partition, batch);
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
      if (partition.applied.isUnfinished) await partition.applied.unfinished;
      partition.stored.advance(position);
      if (horizon !== undefined) partition.stored.horizon.flushed(horizon);
      if (claims !== undefined) partition.items.unique?.flushed(claims);
      if (retries !== undefined) partition.retries.flushed(retries);
      for (const item of changes) {
        partition.stored.due.flushed(item);
        partition.items.flushed(item);
        if (notified++ % PIECE_ITEMS === 0) await turn();
      }
    }
  }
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
