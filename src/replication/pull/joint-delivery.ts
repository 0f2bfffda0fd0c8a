/**
 * Replication is by partition, so the entries (*transaction parts*) of one transaction arrive separately
 * (decision 133). Each is held until all are deliverable; then their partitions receive them in one step and
 * one group commit. A transaction across shards (decision 197) also waits until the region's other shards
 * hold their parts. Each shard logged such transactions in one global order, so the waits form no cycle.
 *
 * A *partition lane* is one partition's queue of arriving entries. A *seed* is a copy of another region's
 * checkpoint, which a partition needs when the entries that it lacks have been trimmed from that region's
 * log.
 */
import { assert } from '../../base/index.ts';
import type { Dot } from '../../causality/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import {
  type CommitRecord,
  type JointPart,
  type PartitionTable,
  type PartKeys,
  type RequiredPart,
  requiredPartsOf,
} from '../../partition/index.ts';
import type { ArrivingHead, PartState } from './causal-buffer.ts';
import { type PartitionLane, wasSplit } from './partition-lane.ts';

/** The most transactions applied in one synchronous step. */
const TRANSACTIONS_AT_ONCE = 128;

export interface JointDeliveryOptions {
  readonly table: PartitionTable;
  /**
   * The open partitions that the part belongs to: none if it was dropped or is in another shard, several
   * after a split. Undefined while that is not known, or one of them is not open yet.
   */
  readonly partitionsOf: (part: PartKeys) => readonly PartitionNumber[] | undefined;
  /**
   * Whether the other shards hold their parts. If not, it asks them, and a later call may find that they do.
   */
  readonly isHeldElsewhere: (commit: CommitRecord, partition: PartitionNumber) => boolean;
  /** Called whenever the result of `arrivalOf` may have changed. */
  readonly onAdvance: () => void;
  /** Whether to apply the other parts without this partition's part, which only a seed can bring. */
  readonly skipsPart: (partition: PartitionNumber) => boolean;
  /**
   * Whether the write was lost with its region. A peer that was seeded with the other parts still sends them.
   */
  readonly isLost: (partition: PartitionNumber, dot: Dot) => boolean;
  /** Called when `receiving` applies a transaction without such a part. */
  readonly onSkipping: (receiving: Promise<void>) => void;
  /** Held parts may fill the windows, so the sources must send more of this partition regardless. */
  readonly onStarved: (partition: PartitionNumber) => void;
  /** A partition ended before it received its part. All lanes and sessions must begin anew. */
  readonly onInterrupted: () => void;
}

/** Whether a shard can apply its parts of a transaction as soon as the other shards can. */
export type Arrival = 'ready' | 'waiting';

/** The held entries of one transaction in this shard. */
type Group = Map<PartitionLane, ArrivingHead>;

interface Gathered {
  readonly held: readonly PartitionLane[];
  /** Whether a part is left out, because only a seed can bring it. */
  readonly isSkipping: boolean;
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
    if (this.#watched.size > 0 || this.#joined.size > 0) this.#deliver();
    this.#options.onAdvance();
  }

  #deliver(): void {
    const awaited = new Set<PartitionLane>();
    while (this.#releaseSome(awaited)) awaited.clear();
    this.#receive();
    if (this.#watched.size > 0) this.#askFor(awaited);
  }

  /** Answers another shard, which holds its part. Asks the sources for the parts that are absent here. */
  arrivalOf(parts: readonly RequiredPart[]): Arrival {
    const awaited = new Set<PartitionLane>();
    const isReady = this.#gather(parts, (lane, part) => lane.stateOf(part), awaited) !== undefined;
    if (awaited.size > 0) this.#askFor(awaited);
    return isReady ? 'ready' : 'waiting';
  }

  #releaseSome(awaited: Set<PartitionLane>): boolean {
    for (const lane of this.#watched) {
      if (lane.buffer.waitingCount === 0) this.#watched.delete(lane);
      if (this.#count >= TRANSACTIONS_AT_ONCE) return false;
      for (const head of lane.buffer.heldParts()) {
        const group = this.#groupOf(lane, head, awaited);
        if (group === undefined) continue;
        for (const [member, held] of group) {
          member.release(held);
          member.isJoined = true;
          this.#joined.add(member);
        }
        this.#count++;
        return true;
      }
    }
    return false;
  }

  /** Undefined if a part is lacking. */
  #groupOf(own: PartitionLane, head: ArrivingHead, awaited: Set<PartitionLane>): Group | undefined {
    const { dot, parts = [], commit } = head;
    if (commit === undefined) {
      const { origin } = dot;
      const stateIn = (lane: PartitionLane, { n }: JointPart): PartState =>
        lane === own || this.#options.isLost(lane.partition.number, { origin, n })
          ? 'received'
          : lane.buffer.stateOf({ origin, n });
      const found = this.#gather(parts, stateIn, awaited);
      const headIn = ({ buffer }: PartitionLane) =>
        buffer.heldParts().find((one) => one.dot.origin === origin);
      return found && this.#join(own, head, found, headIn);
    }
    // The other parts of a fenced commit may never have been written.
    if (own.partition.prepared.isFenced(dot)) return new Map([[own, head]]);
    const isHeldElsewhere = this.#options.isHeldElsewhere(commit, own.partition.number);
    const found = this.#gather(requiredPartsOf(commit), (lane, part) => lane.stateOf(part), awaited);
    if (found === undefined || !isHeldElsewhere) return undefined;
    return this.#join(own, head, found, (lane) => lane.heldCommit(commit.id));
  }

  #join(
    own: PartitionLane,
    head: ArrivingHead,
    { held, isSkipping }: Gathered,
    headIn: (lane: PartitionLane) => ArrivingHead | undefined,
  ): Group {
    this.#isSkipping ||= isSkipping;
    return new Map([[own, head], ...held.map((lane) => [lane, headIn(lane) as ArrivingHead] as const)]);
  }

  /** Finds this shard's lanes of the parts. Undefined if one lacks its part. */
  #gather<Part extends PartKeys>(
    parts: readonly Part[],
    stateIn: (lane: PartitionLane, part: Part) => PartState,
    awaited: Set<PartitionLane>,
  ): Gathered | undefined {
    const held: PartitionLane[] = [];
    let [isComplete, isSkipping] = [true, false];
    for (const part of parts) {
      const numbers = this.#options.partitionsOf(part);
      if (numbers === undefined) return undefined;
      for (const lane of numbers.map(this.#laneOf)) {
        if (lane === undefined) return undefined;
        const state = stateIn(lane, part);
        if (state === 'held') held.push(lane);
        else if (state === 'received') continue;
        else if (this.#options.skipsPart(lane.partition.number)) isSkipping = true;
        else isComplete = false;
        if (state === 'absent') awaited.add(lane);
      }
    }
    return isComplete ? { held, isSkipping } : undefined;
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
