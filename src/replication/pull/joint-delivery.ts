/**
 * Replication is by partition, so the entries (*parts*) of one transaction arrive separately (decision 133).
 * Each is held until all are deliverable; then their partitions receive them in one step and one group
 * commit.
 */
import { assert } from '../../base/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { JointPart, PartitionTable } from '../../partition/index.ts';
import type { ArrivingHead } from './causal-buffer.ts';
import { type PartitionLane, wasSplit } from './partition-lane.ts';

/** The most transactions applied in one synchronous step. */
const TRANSACTIONS_AT_ONCE = 128;

export interface JointDeliveryOptions {
  readonly table: PartitionTable;
  /**
   * The open partitions that the part belongs to: none if it was dropped or is in another shard, several
   * after a split. Undefined while that is not known, or one of them is not open yet.
   */
  readonly partitionsOf: (part: JointPart) => readonly PartitionNumber[] | undefined;
  /** Whether to apply the other parts without this partition's part, which only a seed can bring. */
  readonly skipsPart: (partition: PartitionNumber) => boolean;
  /** Called when `receiving` applies a transaction without such a part. */
  readonly onSkipping: (receiving: Promise<void>) => void;
  /** Held parts may fill the windows, so the sources must send more of this partition regardless. */
  readonly onStarved: (partition: PartitionNumber) => void;
  /** A partition ended before it received its part. All lanes and sessions must begin anew. */
  readonly onInterrupted: () => void;
}

export class JointDelivery {
  readonly #options: JointDeliveryOptions;
  readonly #laneOf: (number: PartitionNumber) => PartitionLane | undefined;
  readonly #lanes: ReadonlyMap<PartitionNumber, PartitionLane>;
  /** The lanes in which parts may be waiting. */
  readonly #watched = new Set<PartitionLane>();
  /** The lanes of the next step, and the number of transactions in it. */
  readonly #joined = new Set<PartitionLane>();
  #count = 0;
  /** Whether the next step may leave out a part. */
  #isSkipping = false;

  constructor(
    options: JointDeliveryOptions,
    laneOf: (number: PartitionNumber) => PartitionLane | undefined,
    lanes: ReadonlyMap<PartitionNumber, PartitionLane>,
  ) {
    this.#options = options;
    this.#laneOf = laneOf;
    this.#lanes = lanes;
  }

  /** Call it when a part has arrived in the lane. */
  watch(lane: PartitionLane): void {
    this.#watched.add(lane);
  }

  reset(): void {
    this.#watched.clear();
    this.#joined.clear();
    this.#count = 0;
  }

  /** Call it whenever a held part may have become complete, or a lane has ended a batch. */
  advance(): void {
    if (this.#watched.size === 0 && this.#joined.size === 0) return;
    const awaited = new Set<PartitionLane>();
    while (this.#releaseSome(awaited)) awaited.clear();
    this.#receive();
    if (this.#watched.size > 0) this.#askFor(awaited);
  }

  #releaseSome(awaited: Set<PartitionLane>): boolean {
    for (const lane of this.#watched) {
      if (lane.buffer.waitingCount === 0) this.#watched.delete(lane);
      if (this.#count >= TRANSACTIONS_AT_ONCE) return false;
      for (const head of lane.buffer.heldParts()) {
        const group = this.#groupOf(lane, head, awaited);
        if (group === undefined) continue;
        for (const member of group) {
          member.buffer.releasePart(head.dot.origin);
          member.isJoined = true;
          this.#joined.add(member);
        }
        this.#count++;
        return true;
      }
    }
    return false;
  }

  /** The lanes that hold the transaction's parts; undefined if a part is lacking. */
  #groupOf(
    own: PartitionLane,
    { dot: { origin }, parts = [] }: ArrivingHead,
    awaited: Set<PartitionLane>,
  ): Set<PartitionLane> | undefined {
    const group = new Set([own]);
    let isComplete = true;
    for (const part of parts) {
      const numbers = this.#options.partitionsOf(part);
      if (numbers === undefined) return undefined;
      for (const lane of numbers.map(this.#laneOf)) {
        if (lane === undefined) return undefined;
        if (lane === own) continue;
        const dot = { origin, n: part.n };
        const state = lane.buffer.stateOf(dot);
        if (state === 'held') group.add(lane);
        else if (state === 'received') continue;
        else if (this.#options.skipsPart(lane.partition.number)) this.#isSkipping = true;
        else isComplete = false;
        if (state === 'absent') awaited.add(lane);
      }
    }
    return isComplete ? group : undefined;
  }

  #receive(): void {
    const lanes = [...this.#joined];
    if (lanes.some(({ isClosed }) => isClosed)) return void this.#options.onInterrupted();
    if (lanes.length === 0 || lanes.some(({ isReceiving }) => isReceiving)) return;
    this.#joined.clear();
    this.#count = 0;
    const batches = lanes.map((lane) => {
      const batch = lane.buffer.take();
      assert(batch !== undefined, 'a joined lane has a part to receive');
      lane.isJoined = false;
      return { lane, batch };
    });
    const receiving = this.#options.table
      .receiveTogether(new Map(batches.map(({ lane, batch }) => [lane.partition, batch.entries])))
      .catch((error: unknown) => {
        if (!wasSplit(error) && !lanes.some(({ isClosed }) => isClosed)) throw error;
        // Restart everything, because the other lanes already count their batches as received.
        this.#options.onInterrupted();
      });
    if (this.#isSkipping) this.#options.onSkipping(receiving);
    this.#isSkipping = false;
    for (const { lane, batch } of batches) lane.follow(batch, receiving);
  }

  /** Asks the sources for the starved lanes' entries. A busy lane waits, which keeps its memory bounded. */
  #askFor(awaited: ReadonlySet<PartitionLane>): void {
    for (const lane of this.#lanes.values()) {
      if (lane.isAskedFor || lane.isReceiving || lane.isJoined) continue;
      if (!awaited.has(lane) && !lane.buffer.isStarved) continue;
      lane.isAskedFor = true;
      this.#options.onStarved(lane.partition.number);
    }
  }
}
