/**
 * The log of a leader whose entries are stored in PostgreSQL or etcd (the *engine*).
 *
 * Each group commit is a compare-and-swap of the log's head record. It fails once another node has *claimed*
 * the log, and each success renews this leader's lease. An empty group serves as a heartbeat. A group has one
 * *batch* of entries for each partition, and a *partition extent* for each partition whose first entry has
 * changed. A trim only changes the extent, and a later *purge* deletes the rows.
 */
import { assert } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type Cancel, type Runtime, sleep } from '../../runtime/index.ts';
import { FrameKind } from '../frame.ts';
import { GroupCommit } from '../group-commit.ts';
import { type Batch, ENTRY_BYTES_MAX, type Log, type Lsn, type PartitionNumber } from '../log.ts';
import type { LogRecord } from '../log-record.ts';
import { encodeBatch } from './batch.ts';
import { type LogWitness, lackedBy } from './known-positions.ts';
import {
  EMPTY_GROUP,
  type Extent,
  type Group,
  type LogEngine,
  LogEngineError,
  type StreamHead,
  type StreamSnapshot,
} from './log-engine.ts';
import { StreamView } from './stream-view.ts';

const HEARTBEATS_PER_LEASE = 4;
const RESUME_POLL_MS = 100;
const HEARTBEAT: LogRecord = { kind: FrameKind.group, partition: 0, lsn: 0 };

export interface RemoteLogOptions {
  readonly runtime: Runtime;
  readonly engine: LogEngine;
  /** The leader may serve for this long after it sent its last acknowledged group. */
  readonly leaseMs: number;
  readonly witness: LogWitness;
}

/**
 * The leader's log on a remote engine, for one term. One group is in flight at a time. A group that is
 * refused fails the log. So does one of unknown outcome, unless the leader can *resume* its term: see
 * `resumeWithin`. The next claim then decides that group's fate.
 */
export class RemoteLog extends StreamView implements Log {
  readonly failed: Promise<unknown>;
  readonly #options: RemoteLogOptions;
  readonly #commits: GroupCommit;
  #position: StreamHead;
  #renewedAtMs = Number.NEGATIVE_INFINITY;
  #cancelHeartbeat: Cancel = () => undefined;
  #resumeMs = 0;
  /** The error that has left the group in flight with an unknown outcome. */
  #interruption: LogEngineError | undefined;
  #isPurgeDue = true;
  #purging: Promise<void> | undefined;

  /** `snapshot` was taken after this node's claim was acknowledged. The first `flush` starts the lease. */
  constructor(options: RemoteLogOptions, snapshot: StreamSnapshot) {
    super(options.engine);
    this.#options = options;
    this.#position = snapshot.head;
    this.adopt(snapshot);
    this.#commits = new GroupCommit(this.table, options.runtime, {
      commit: (records) => this.#commit(records),
      onNote: ({ partition }) => {
        if (partition !== 0) this.#isPurgeDue = true;
      },
    });
    this.failed = this.#commits.failed;
    this.#scheduleHeartbeat();
  }

  /** The stream's head after the last acknowledged group. */
  get position(): StreamHead {
    return this.#position;
  }

  /** Whether the lease is valid, so that no other node can have claimed the log. */
  holdsLease(): boolean {
    const { runtime, leaseMs } = this.#options;
    return this.#commits.isOpen && runtime.monotonicMs() < this.#renewedAtMs + leaseMs;
  }

  /** Whether a group has an unknown outcome, so that further appends would have to wait. */
  get isResuming(): boolean {
    return this.#interruption !== undefined;
  }

  /** Whether the leader is resuming after a planned shutdown of the engine's server. */
  get isSwitching(): boolean {
    return this.#interruption?.isPlanned === true;
  }

  /**
   * Lets the term outlast a failure of the engine that ends within this time, during which appends and reads
   * wait. The limit is 0 at first. A new one also applies to a wait that has begun.
   */
  resumeWithin(limitMs: number): void {
    this.#resumeMs = limitMs;
  }

  /** Resolves when all earlier appends are durable and the lease is renewed. */
  async flush(): Promise<void> {
    await this.#commits.write(HEARTBEAT);
  }

  append(partition: PartitionNumber, expectedTail: Lsn, entries: readonly Uint8Array[]): Promise<Lsn> {
    return this.#commits.append(partition, expectedTail, entries);
  }

  trim(partition: PartitionNumber, lsn: Lsn): Promise<void> {
    return this.#commits.trim(partition, lsn);
  }

  startAt(partition: PartitionNumber, lsn: Lsn): Promise<void> {
    return this.#commits.startAt(partition, lsn);
  }

  drop(partition: PartitionNumber): Promise<void> {
    return this.#commits.drop(partition);
  }

  /** Resolves when the engine has deleted what was trimmed before this call, or has failed to. */
  async compact(): Promise<void> {
    await this.#purging;
    if (this.#isPurgeDue && this.#commits.isOpen) this.#purging ??= this.#purge();
    await this.#purging;
  }

  atomically<T>(work: () => T, mayWait?: () => boolean): T {
    return this.#commits.atomically(work, mayWait);
  }

  onDurable(listener: (partitions: readonly PartitionNumber[]) => void): () => void {
    return this.#commits.onDurable(listener);
  }

  /** Also releases the lease, so that a successor need not wait for its end. */
  close(): Promise<void> {
    this.#cancelHeartbeat();
    return this.#commits.finish({ ...HEARTBEAT, kind: FrameKind.close });
  }

  protected override fetch(partition: PartitionNumber, fromLsn: Lsn, bytesMax: number): Promise<Batch[]> {
    const read = () => super.fetch(partition, fromLsn, bytesMax);
    return read().catch((cause: unknown) => this.#repeat(read, cause));
  }

  async #commit(records: readonly LogRecord[]): Promise<void> {
    const group = this.#groupOf(records);
    // Only an account whose nodes can all read slices has such entries.
    const isLarge = records.some(({ payloads }) => payloads?.some(({ length }) => length > ENTRY_BYTES_MAX));
    const batches = isLarge ? await this.#writeSlices(group.batches) : group.batches;
    await this.#swap({ ...group, batches }, records.at(-1)?.kind === FrameKind.close);
    for (const batch of group.batches) this.recent.add(batch);
  }

  /** Returns the batches with a reference in place of each large one. Every slice renews the lease. */
  async #writeSlices(batches: readonly Batch[]): Promise<Batch[]> {
    const remaining: Batch[] = [];
    for (const batch of batches) {
      const isLarge = batch.data.length > ENTRY_BYTES_MAX;
      const sliced = isLarge ? this.engine.slice?.(batch, this.#position.seq + 1) : undefined;
      for (const slice of sliced?.slices ?? []) await this.#swap({ batches: [slice], extents: [] }, false);
      remaining.push(sliced?.reference ?? batch);
    }
    return remaining;
  }

  async #swap(group: Group, isClosing: boolean): Promise<void> {
    const expected = this.#position;
    assert(expected.owner !== '', 'a leader sends no group after it has released the log');
    const owner = isClosing ? '' : expected.owner;
    const next = { ...expected, seq: expected.seq + 1, owner };
    const { runtime, witness } = this.#options;
    if (this.#hasLapsed()) await witness.consult(expected);
    this.#demandNothingLost(expected);
    // The lease counts from the first attempt: a candidate may have been watching `next` since then, even if
    // a failover has undone it meanwhile.
    const sentAtMs = runtime.monotonicMs();
    const isLeader = await this.engine
      .swap(expected, next, group)
      .catch((cause: unknown) => this.#resume(next, group, cause));
    if (!isLeader) this.#fail('another node has claimed the log');
    assert(this.#position === expected, 'a leader has one group in flight at a time');
    this.#position = next;
    this.#renewedAtMs = sentAtMs;
    witness.known.noteAcknowledged(next);
  }

  /** After the lease, another node may have led, and the database may have lost all of that term. */
  #hasLapsed(): boolean {
    const { runtime, leaseMs } = this.#options;
    return Number.isFinite(this.#renewedAtMs) && runtime.monotonicMs() >= this.#renewedAtMs + leaseMs;
  }

  #demandNothingLost(head: StreamHead): void {
    if (lackedBy(head, this.#options.witness.known.of(head.identity)))
      this.#fail('another node knows of later commits');
  }

  /** Settles a swap of unknown outcome. False if the stream is no longer this leader's. */
  async #resume(next: StreamHead, group: Group, cause: unknown): Promise<boolean> {
    const expected = this.#position;
    if (next.owner === '' || !(cause instanceof LogEngineError)) this.#fail(cause);
    const settle = async (): Promise<boolean> => {
      const head = await this.engine.peek();
      if (head.claim !== expected.claim || (head.seq !== expected.seq && head.seq !== next.seq)) return false;
      if (this.#hasLapsed()) await this.#options.witness.consult(head);
      this.#demandNothingLost(head);
      // A group that is there may lack its quorum, which any later swap proves. That swap keeps `seq`,
      // because standbys and witnesses take a higher one to mean that the group before was acknowledged.
      if (await this.engine.swap(head, next, head.seq === next.seq ? EMPTY_GROUP : group)) return true;
      throw new LogEngineError('the head of the log has changed');
    };
    this.#interruption = cause;
    return this.#repeat(settle, cause).finally(() => {
      this.#interruption = undefined;
    });
  }

  /** Repeats a call that has failed with `first`, until the engine answers or the log must fail. */
  async #repeat<T>(call: () => Promise<T>, first: unknown): Promise<T> {
    const { runtime } = this.#options;
    const sinceMs = runtime.monotonicMs();
    for (let cause = first; ; await sleep(runtime, RESUME_POLL_MS)) {
      if (!(cause instanceof LogEngineError)) throw cause;
      if (!this.#commits.isOpen || runtime.monotonicMs() - sinceMs >= this.#resumeMs) this.#fail(cause);
      try {
        return await call();
      } catch (error) {
        cause = error;
      }
    }
  }

  #fail(cause: unknown): never {
    const message = 'The node lost its log; whether a write took effect is unknown.';
    const error = new DatabaseError('RequestTimeout', message, { cause });
    this.#commits.fail(error);
    throw error;
  }

  #groupOf(records: readonly LogRecord[]): Group {
    const appends = new Map<PartitionNumber, { firstLsn: Lsn; entries: Uint8Array[] }>();
    const extents = new Map<PartitionNumber, Extent>();
    for (const { kind, partition, lsn, payloads = [] } of records) {
      if (payloads.length > 0) {
        const append = appends.get(partition) ?? { firstLsn: lsn, entries: [] };
        assert(lsn === append.firstLsn + append.entries.length, 'the entries of a batch have no gap');
        appends.set(partition, append);
        for (const payload of payloads) append.entries.push(payload);
        if (lsn === 1) extents.set(partition, { partition, head: 1, isDropped: false });
      } else if (kind === FrameKind.drop) {
        extents.set(partition, { partition, head: Number.MAX_SAFE_INTEGER, isDropped: true });
      } else if (kind === FrameKind.trim || kind === FrameKind.start) {
        const head = Math.max(lsn + 1, extents.get(partition)?.head ?? this.head(partition));
        extents.set(partition, { partition, head, isDropped: false });
      }
    }
    const batches = [...appends].map(([number, { firstLsn, entries }]) =>
      encodeBatch(number, firstLsn, entries),
    );
    return { batches, extents: [...extents.values()] };
  }

  #scheduleHeartbeat(): void {
    const { runtime, leaseMs } = this.#options;
    this.#cancelHeartbeat = runtime.after(leaseMs / HEARTBEATS_PER_LEASE, () => {
      if (!this.#commits.isOpen) return;
      // Under load the heartbeat joins a group and costs nothing. `failed` reports a failure.
      this.flush().catch(() => undefined);
      if (this.#isPurgeDue) this.#purging ??= this.#purge();
      this.#scheduleHeartbeat();
    });
  }

  /** Outside the commit path: a large delete must not delay a heartbeat. */
  async #purge(): Promise<void> {
    this.#isPurgeDue = false;
    await this.engine.purge().catch(() => {
      this.#isPurgeDue = true;
    });
    this.#purging = undefined;
  }
}
