import type { Dot } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { ReplicatedPartition } from '../../partition/index.ts';
import { type ArrivingHead, type Batch, CausalBuffer } from './causal-buffer.ts';

/** A session as the intake sees it: whose window the entries are charged to. */
export interface EntryOwner {
  /** This many bytes of its entries are durable here, or were not needed. */
  release(bytes: number): void;
}

export interface LaneOptions {
  readonly nowMs: () => number;
  /** An entry exists that cannot be received yet. */
  readonly onWaiting: (partition: PartitionNumber, dot: Dot) => void;
  /** A partition refused entries: nothing that was sent of it can be relied on to arrive. */
  readonly onFailure: (error: unknown) => void;
}

/** The entries on their way into one partition, which receives one batch at a time. */
export class PartitionLane {
  readonly buffer: CausalBuffer<EntryOwner>;
  readonly partition: ReplicatedPartition;
  readonly #options: LaneOptions;
  readonly #onReceived: () => void;
  isClosed = false;
  isReceiving = false;
  /** The next batch has a part of a transaction, and goes in together with those of other lanes. */
  isJoined = false;
  /** The sources were asked to exceed their windows for this lane, and nothing has come since. */
  isAskedFor = false;
  receivingBytes = 0;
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

  catchUp(): void {
    this.buffer.advance(this.partition.vector);
  }

  kick(): void {
    if (this.isReceiving || this.isClosed || this.isJoined) return;
    const batch = this.buffer.take();
    if (batch !== undefined) this.follow(batch, this.partition.receive(batch.entries));
  }

  /** The partition is receiving the batch until `receiving` settles. */
  follow(batch: Batch<EntryOwner>, receiving: Promise<void>): void {
    this.isReceiving = true;
    for (const bytes of batch.shares.values()) this.receivingBytes += bytes;
    this.settled = receiving.then(
      () => this.#received(batch),
      (error: unknown) => this.#fail(error, batch),
    );
  }

  close(): void {
    this.isClosed = true;
    release(this.buffer.giveUp());
  }

  #received({ shares }: Batch<EntryOwner>): void {
    this.isReceiving = false;
    this.receivingBytes = 0;
    release(shares);
    this.#onReceived();
    this.kick();
  }

  #fail(error: unknown, { shares }: Batch<EntryOwner>): void {
    this.isReceiving = false;
    this.receivingBytes = 0;
    // A partition may well fail while it is being dropped, or while everything stops. One that was split
    // takes nothing more; those in its place ask for what they lack.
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
