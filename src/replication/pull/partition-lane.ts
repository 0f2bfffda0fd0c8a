/**
 * A *partition lane* carries replicated entries into one partition. Its `CausalBuffer` holds each entry until
 * the writes that it depends on have arrived; the lane then hands the ready ones to the partition as a batch.
 * When the batch is durable, the sessions that sent it may send that many bytes more (their *flow window*).
 *
 * A *transaction part* is one partition's entry of a transaction over several. It is *held* in the buffer
 * until `JointDelivery` releases all parts together.
 */
import type { Dot, Origin } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { ReplicatedPartition, RequiredPart } from '../../partition/index.ts';
import { type ArrivingHead, type Batch, CausalBuffer, type PartState } from './causal-buffer.ts';

/** A session as the intake sees it: the owner of the window to which entries are charged. */
export interface EntryOwner {
  /** Reports that this many bytes of the session's entries are durable here, or were not needed. */
  release(bytes: number): void;
}

export interface LaneOptions {
  readonly nowMs: () => number;
  /** Called for an entry that has arrived but is not deliverable yet. */
  readonly onWaiting: (partition: PartitionNumber, dot: Dot) => void;
  /** Called when a partition refuses entries. None of those already sent can then be relied on to arrive. */
  readonly onFailure: (error: unknown) => void;
}

/** The entries on their way into one partition, which receives one batch at a time. */
export class PartitionLane {
  readonly buffer: CausalBuffer<EntryOwner>;
  readonly partition: ReplicatedPartition;
  readonly #options: LaneOptions;
  readonly #onReceived: () => void;
  /** The commits across shards that the buffer has released, and the partition has yet to apply. */
  readonly #released = new Set<string>();
  isClosed = false;
  isReceiving = false;
  /** The next batch has a part of a transaction, and is applied together with those of other lanes. */
  isJoined = false;
  /** The sources were asked to exceed their windows for this lane, and nothing has come since. */
  isAskedFor = false;
  /** By origin, the absent write for which its sources were last asked to exceed their windows. */
  readonly asked = new Map<Origin, number>();
  receivingBytes = 0;
  /** Resolves when the latest batch has ended. */
  settled: Promise<void> = Promise.resolve();

  constructor(partition: ReplicatedPartition, options: LaneOptions, onReceived: () => void) {
    this.partition = partition;
    this.#options = options;
    this.#onReceived = onReceived;
    this.buffer = new CausalBuffer(partition.vector);
  }

  offer(bytes: Uint8Array, head: ArrivingHead, owner: EntryOwner): boolean {
    const waitingBefore = this.buffer.waitingCount;
    const isNeeded = this.buffer.offer(bytes, head, owner, this.#options.nowMs());
    if (this.buffer.waitingCount > waitingBefore) this.#options.onWaiting(this.partition.number, head.dot);
    return isNeeded;
  }

  /** The held entry that commits the transaction. A fenced entry commits nothing. */
  heldCommit(id: string): ArrivingHead | undefined {
    const { prepared } = this.partition;
    return this.buffer.heldParts().find(({ commit, dot }) => commit?.id === id && !prepared.isFenced(dot));
  }

  /** As `CausalBuffer.stateOf`, for the entry that finishes a prepared part. */
  stateOf(part: RequiredPart): PartState {
    if (this.#released.has(part.id) || this.partition.prepared.hasFinished(part)) return 'received';
    if (this.heldCommit(part.id) !== undefined) return 'held';
    return this.buffer.heldParts().length > 0 ? 'behind' : 'absent';
  }

  /** Makes a held part ready for the next batch. */
  release({ commit, dot }: ArrivingHead): void {
    if (commit !== undefined && !this.partition.prepared.isFenced(dot)) this.#released.add(commit.id);
    this.buffer.releasePart(dot.origin);
  }

  /** Tells the buffer of the writes that reached the partition by another way, such as local ones. */
  catchUp(): void {
    this.buffer.advance(this.partition.vector);
  }

  /** Begins the next batch, if entries are ready and the lane is free. */
  kick(): void {
    if (this.isReceiving || this.isClosed || this.isJoined) return;
    const batch = this.buffer.take();
    if (batch !== undefined) this.follow(batch, this.partition.receive(batch.entries));
  }

  /** Marks the lane as busy with the batch until `receiving` settles. */
  follow(batch: Batch<EntryOwner>, receiving: Promise<void>): void {
    this.isReceiving = true;
    const included = [...this.#released];
    for (const bytes of batch.shares.values()) this.receivingBytes += bytes;
    this.settled = receiving.then(
      () => this.#received(batch, included),
      (error: unknown) => this.#fail(error, batch),
    );
  }

  close(): void {
    this.isClosed = true;
    release(this.buffer.giveUp());
  }

  #received({ shares }: Batch<EntryOwner>, commits: readonly string[]): void {
    for (const id of commits) this.#released.delete(id);
    this.isReceiving = false;
    this.receivingBytes = 0;
    release(shares);
    this.#onReceived();
    this.kick();
  }

  #fail(error: unknown, { shares }: Batch<EntryOwner>): void {
    this.isReceiving = false;
    this.receivingBytes = 0;
    // A failure is expected while the partition is being dropped or the region stops. A split partition also
    // refuses entries, and its children request what they lack.
    if (this.isClosed || wasSplit(error)) {
      release(shares);
      this.#onReceived();
      return;
    }
    this.isClosed = true;
    this.#options.onFailure(error);
  }
}

export function wasSplit(error: unknown): boolean {
  return error instanceof DatabaseError && error.code === 'PartitionKeyRangeGone';
}

function release(shares: Batch<EntryOwner>['shares']): void {
  for (const [owner, bytes] of shares) owner.release(bytes);
}
