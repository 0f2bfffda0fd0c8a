import { assert } from '../base/index.ts';
import { DatabaseError } from '../errors/index.ts';
import type { Runtime } from '../runtime/index.ts';
import { checkAppend } from './argument-checks.ts';
import { FrameKind } from './frame.ts';
import { FencedError, type Lsn, type PartitionNumber } from './log.ts';
import { type LogRecord, recordBytes } from './log-record.ts';
import type { PartitionTable } from './partition-table.ts';

/** Larger groups would not raise throughput, and would make their first append wait for the last. */
const GROUP_BYTES_MAX = 1 << 20;
/** How long records that may wait do so. Readers of their items wait too. */
const LINGER_MS = 4;

/** A record that is queued or being written. */
interface Work {
  readonly record: LogRecord;
  readonly bytes: number;
  readonly resolve: (tail: Lsn) => void;
  readonly reject: (reason: unknown) => void;
  /** Set if this record must be in the same group as the previous one. */
  isJoined?: true;
  mayWait?: true;
}

/** The engine that makes groups durable. */
export interface GroupTarget {
  /** Makes all records durable, or none. Calls never overlap. A rejection fails the log. */
  commit(records: readonly LogRecord[]): Promise<void>;
  /** Called when a control record, such as a trim or a drop, has become durable. */
  onNote(record: LogRecord): void;
}

/**
 * Group commit, shared by all engines: orders appends, and makes them durable in batches.
 *
 * An append has three stages. It is *accepted* if its expected tail is the one that all earlier accepted
 * appends will produce. It is *written* in one group with everything that arrived while the previous group
 * was in flight. It is *durable* when that group is. Then tails advance, appends resolve in the order of
 * acceptance, and listeners are called. Promise callbacks run later, so listeners run before the code that
 * awaited the appends.
 */
export class GroupCommit {
  readonly failed: Promise<unknown>;
  readonly #table: PartitionTable;
  readonly #runtime: Pick<Runtime, 'soon' | 'after'>;
  readonly #target: GroupTarget;
  readonly #listeners = new Set<(partitions: readonly PartitionNumber[]) => void>();
  #declareFailed: (reason: unknown) => void = () => undefined;
  #failure: { readonly reason: unknown } | undefined;
  #finished: Promise<void> | undefined;
  #queue: Work[] = [];
  #isWriting = false;
  /** Resolves when no group is being written. */
  #written: Promise<void> = Promise.resolve();
  #groups = 0;
  /** Makes `#linger` look at the queue again. */
  #wake: (() => void) | undefined;

  constructor(table: PartitionTable, runtime: Pick<Runtime, 'soon' | 'after'>, target: GroupTarget) {
    this.#table = table;
    this.#runtime = runtime;
    this.#target = target;
    this.failed = new Promise((resolve) => {
      this.#declareFailed = resolve;
    });
  }

  get isOpen(): boolean {
    return this.#failure === undefined && this.#finished === undefined;
  }

  append(partition: PartitionNumber, expectedTail: Lsn, entries: readonly Uint8Array[]): Promise<Lsn> {
    // Anything thrown in here rejects the promise.
    return new Promise((resolve, reject) => {
      checkAppend(partition, expectedTail, entries);
      this.#checkOpen();
      let state = this.#table.get(partition);
      if (state === undefined ? this.#table.isDropped(partition) : state.isDropping) {
        throw new DatabaseError('PartitionKeyRangeGone', `Partition ${partition} was dropped.`);
      }
      const tail = state?.acceptedTail ?? 0;
      if (tail !== expectedTail) throw new FencedError(expectedTail, tail);
      const isSettled = state === undefined || state.tail === tail;
      if (entries.length === 0 && isSettled) return resolve(tail);
      state ??= this.#table.obtain(partition);
      state.acceptedTail += entries.length;
      const record = { kind: FrameKind.entry, partition, lsn: tail + 1, payloads: entries, state };
      this.#enqueue({ record, bytes: recordBytes(record), resolve, reject });
    });
  }

  /** See Log.atomically. */
  atomically<T>(work: () => T, mayWait?: () => boolean): T {
    const start = this.#queue.length;
    try {
      return work();
    } finally {
      for (const queued of this.#queue.slice(start + 1)) queued.isJoined = true;
      if (mayWait?.()) for (const queued of this.#queue.slice(start)) queued.mayWait = true;
    }
  }

  /** Raises the head of a partition, durably. */
  async trim(partition: PartitionNumber, lsn: Lsn): Promise<void> {
    this.#checkOpen();
    const state = this.#table.get(partition);
    const mark = Math.min(lsn, state?.tail ?? 0);
    if (state === undefined || state.isDropping || mark < state.head) return;
    await this.write({ kind: FrameKind.trim, partition, lsn: mark });
  }

  /** See Log.startAt. */
  async startAt(partition: PartitionNumber, lsn: Lsn): Promise<void> {
    const { tail, acceptedTail, isDropping } = this.#table.obtain(partition);
    assert(lsn > tail && tail === acceptedTail && !isDropping, 'only an idle log skips, and only forward');
    await this.write({ kind: FrameKind.start, partition, lsn });
  }

  /** Durably deletes a partition. Appends that were accepted earlier still complete. */
  async drop(partition: PartitionNumber): Promise<void> {
    this.#checkOpen();
    if (this.#table.isDropped(partition)) return;
    this.#table.obtain(partition).isDropping = true;
    await this.write({ kind: FrameKind.drop, partition, lsn: 0 });
  }

  /** Makes a record durable, after everything that was accepted before. */
  write(record: LogRecord): Promise<Lsn> {
    return new Promise((resolve, reject) => {
      this.#checkOpen();
      this.#enqueue({ record, bytes: recordBytes(record), resolve, reject });
    });
  }

  onDurable(listener: (partitions: readonly PartitionNumber[]) => void): () => void {
    // Wrap it, so that a function registered twice is two listeners that can be removed separately.
    const own = (partitions: readonly PartitionNumber[]): void => listener(partitions);
    this.#listeners.add(own);
    return () => {
      this.#listeners.delete(own);
    };
  }

  /** Fails the log for good. After a failed write or sync, it is unknown what is durable. */
  fail(reason: unknown): void {
    this.#failure ??= { reason };
    this.#declareFailed(reason);
    for (const work of this.#queue.splice(0)) work.reject(reason);
    this.#wake?.();
  }

  /**
   * Stops accepting records. Resolves when all accepted records and `last` are durable, or the log has
   * failed. Either way it waits for the group in flight, which may still be writing to a file after a
   * failure.
   */
  finish(last: LogRecord): Promise<void> {
    if (this.#finished === undefined) {
      const end = this.#failure === undefined ? this.write(last).catch(() => undefined) : this.failed;
      this.#finished = end.then(() => this.#written);
    }
    return this.#finished;
  }

  #checkOpen(): void {
    if (this.#failure !== undefined) throw this.#failure.reason;
    assert(this.#finished === undefined, 'a closed log accepts no records');
  }

  #enqueue(work: Work): void {
    this.#queue.push(work);
    this.#wake?.();
    if (this.#isWriting) return;
    this.#isWriting = true;
    this.#written = new Promise((resolve) => {
      this.#runtime.soon(() => void this.#writeGroups().then(resolve));
    });
  }

  async #writeGroups(): Promise<void> {
    while (this.#queue.length > 0) {
      if (this.#mayWait()) await this.#linger();
      const group = this.#takeGroup();
      if (group.length === 0) break;
      try {
        await this.#target.commit(group.map((work) => work.record));
        // Another write to the same disk, such as a footer, may have failed meanwhile.
        if (this.#failure !== undefined) throw this.#failure.reason;
        this.#settle(group);
      } catch (error) {
        for (const work of group) work.reject(error);
        this.fail(error);
        return;
      }
      // Let this group's callers append again, so that the next group includes all of them.
      await new Promise<void>((resolve) => this.#runtime.soon(resolve));
    }
    this.#isWriting = false;
  }

  #mayWait(): boolean {
    return this.#queue.length > 0 && this.#queue.every(({ mayWait }) => mayWait);
  }

  /** Resolves when a record cannot wait, the time is up, or the log has failed. */
  async #linger(): Promise<void> {
    let isDue = false;
    const cancel = this.#runtime.after(LINGER_MS, () => {
      isDue = true;
      this.#wake?.();
    });
    while (!isDue && this.#mayWait())
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    this.#wake = undefined;
    cancel();
  }

  #takeGroup(): Work[] {
    let bytes = 0;
    let count = 0;
    for (const work of this.#queue) {
      bytes += work.bytes;
      if (bytes > GROUP_BYTES_MAX && count > 0 && work.isJoined !== true) break;
      count++;
    }
    return this.#queue.splice(0, count);
  }

  #settle(group: readonly Work[]): void {
    const grown: PartitionNumber[] = [];
    this.#groups++;
    for (const { record, resolve } of group) {
      const { state, payloads } = record;
      if (state === undefined || payloads === undefined) {
        this.#applyNote(record);
      } else if (payloads.length > 0) {
        state.tail = record.lsn + payloads.length - 1;
        if (state.lastGroup !== this.#groups) grown.push(state.number);
        state.lastGroup = this.#groups;
      }
      resolve(state?.tail ?? 0);
    }
    if (grown.length > 0) for (const listener of this.#listeners) listener(grown);
  }

  #applyNote(record: LogRecord): void {
    const { kind, partition, lsn } = record;
    const state = this.#table.get(partition);
    if (kind === FrameKind.trim && state !== undefined) state.head = Math.max(state.head, lsn + 1);
    if (kind === FrameKind.start) state?.startAt(lsn);
    if (kind === FrameKind.drop) {
      // Reads in flight still hold this state, and must see its entries as trimmed.
      if (state !== undefined) state.head = state.tail + 1;
      this.#table.drop(partition);
    }
    this.#target.onNote(record);
  }
}
