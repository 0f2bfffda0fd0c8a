/**
 * The receiving end of all replication sessions. Entries of one partition may come from several regions and
 * in any order, so each partition has a *partition lane* (`PartitionLane`) that holds them until their
 * dependencies have arrived. A transaction over several partitions has one entry in each, called a
 * *transaction part*; `JointDelivery` applies those together.
 *
 * A session may have only so many bytes outstanding: its *flow window*. The session *owns* the entries that
 * it brought, and gets their bytes back in its window once they are durable or turn out to be duplicates.
 */
import { ORIGIN_MAX, type Origin } from '../../causality/index.ts';
import { LogDamagedError, type PartitionNumber } from '../../log/index.ts';
import { peekEntry, peekLinks, type RequiredPart } from '../../partition/index.ts';
import type { Section } from '../transport/wire.ts';
import { type ArrivingHead, isPart } from './causal-buffer.ts';
import { type Arrival, JointDelivery, type JointDeliveryOptions } from './joint-delivery.ts';
import { type EntryOwner, type LaneOptions, PartitionLane } from './partition-lane.ts';

export type { EntryOwner } from './partition-lane.ts';

export interface IntakeOptions extends LaneOptions, JointDeliveryOptions {
  /** Entries wait for the origin's next one. Returns whether a source was asked to exceed its window. */
  readonly onAbsent?: (partition: PartitionNumber, origin: Origin) => boolean;
}

/**
 * Delivers the entries of all sessions to the partitions. Each partition receives one batch at a time, in
 * causal order, and the entries that arrive meanwhile form the next batch. So a slower log gets larger
 * batches.
 */
export class Intake {
  readonly #options: IntakeOptions;
  readonly #lanes = new Map<PartitionNumber, PartitionLane>();
  /** Includes every lane with waiting entries. */
  readonly #blocked = new Set<PartitionLane>();
  readonly #joint: JointDelivery;
  #isClosed = false;

  constructor(options: IntakeOptions) {
    this.#options = options;
    this.#joint = new JointDelivery(options, (number) => this.#laneOf(number), this.#lanes);
  }

  get waitingCount(): number {
    return this.#sum((lane) => lane.buffer.waitingCount);
  }

  get waitingBytes(): number {
    return this.#sum((lane) => lane.buffer.waitingBytes);
  }

  /** Bytes being received. */
  get receivingBytes(): number {
    return this.#sum((lane) => lane.receivingBytes);
  }

  /** The bytes of the session's entries that wait for others. */
  waitingBytesOf(owner: EntryOwner): number {
    let bytes = 0;
    for (const lane of this.#blocked) bytes += lane.buffer.waitingBytesOf(owner);
    return bytes;
  }

  #sum(of: (lane: PartitionLane) => number): number {
    let sum = 0;
    for (const lane of this.#lanes.values()) sum += of(lane);
    return sum;
  }

  /**
   * Takes the entries that a session received for one partition.
   * @throws LogDamagedError if one is invalid.
   */
  offer({ partition: number, entries }: Section, owner: EntryOwner): void {
    const lane = this.#laneOf(number);
    // Entries often depend on this region's latest writes, which do not pass through the buffer.
    lane?.catchUp();
    let unneededBytes = 0;
    for (const bytes of entries) {
      const head = lane === undefined ? undefined : readHead(bytes);
      if (lane === undefined || head === undefined || !lane.offer(bytes, head, owner))
        unneededBytes += bytes.length;
      else if (isPart(head)) this.#joint.watch(lane);
    }
    if (unneededBytes > 0) owner.release(unneededBytes);
    if (lane !== undefined) lane.isAskedFor = false;
    this.#joint.advance();
    lane?.kick();
    if (lane !== undefined && lane.buffer.waitingCount > 0) this.#blocked.add(lane);
  }

  /**
   * Sources take the partitions in turns, so two of them can each fill their window with entries that wait
   * for the other's. This asks for what those entries need. Call it after each frame of entries.
   */
  askForAbsent(): void {
    for (const lane of this.#blocked) {
      if (lane.buffer.waitingCount === 0) this.#blocked.delete(lane);
      for (const { origin, n } of lane.buffer.absent()) {
        if (lane.asked.get(origin) !== n && this.#options.onAbsent?.(lane.partition.number, origin) === true)
          lane.asked.set(origin, n);
      }
    }
  }

  /**
   * Rechecks the held parts of transactions: the account may have changed, or a request may have been lost.
   */
  tick(): void {
    for (const lane of this.#lanes.values()) lane.isAskedFor = false;
    for (const lane of this.#blocked) lane.asked.clear();
    this.#joint.advance();
    this.askForAbsent();
  }

  /** See `JointDelivery.arrivalOf`. */
  arrivalOf(parts: readonly RequiredPart[]): Arrival {
    return this.#joint.arrivalOf(parts);
  }

  /** Call it when another shard has got its parts of a transaction. */
  recheck(): void {
    this.#joint.advance();
  }

  /** Call it when the partition's log has grown, because buffered entries may have waited for that. */
  advance(number: PartitionNumber): void {
    const lane = this.#lanes.get(number);
    if (lane === undefined || lane.buffer.waitingCount === 0) return;
    lane.catchUp();
    this.#joint.advance();
    lane.kick();
  }

  /** Drops the buffered entries that only this session sent. Call it when the session ends. */
  disown(owner: EntryOwner): void {
    for (const lane of this.#lanes.values()) lane.buffer.disown(owner);
  }

  /** The origins with a missing entry on which a buffered entry has waited for `ms` or longer. */
  missing(ms: number): Set<Origin> {
    const missing = new Set<Origin>();
    const sinceMs = this.#options.nowMs() - ms;
    for (const lane of this.#lanes.values()) {
      if (lane.buffer.waitingCount === 0) continue;
      for (const origin of lane.buffer.missing(sinceMs)) missing.add(origin);
    }
    return missing;
  }

  /** Forgets a dropped partition. The sessions continue, and get its bytes back in their windows. */
  drop(number: PartitionNumber): void {
    this.#lanes.get(number)?.close();
    this.#lanes.delete(number);
    this.#joint.advance();
  }

  /** Forgets everything that is not being received yet. */
  reset(): void {
    for (const lane of this.#lanes.values()) lane.close();
    this.#lanes.clear();
    this.#joint.reset();
  }

  /** Resolves when no partition is receiving, which may be never while sessions are live. */
  async settled(): Promise<void> {
    const batches = new Set([...this.#lanes.values()].map((lane) => lane.settled));
    await Promise.all(batches);
    // Entries that arrived meanwhile have started another batch.
    if ([...this.#lanes.values()].some((lane) => !batches.has(lane.settled))) await this.settled();
  }

  /** Stops accepting and delivering entries. Resolves when no partition is receiving. */
  async close(): Promise<void> {
    const lanes = [...this.#lanes.values()];
    this.#isClosed = true;
    this.reset();
    await Promise.all(lanes.map((lane) => lane.settled));
  }

  #laneOf(number: PartitionNumber): PartitionLane | undefined {
    if (this.#isClosed) return undefined;
    const partition = this.#options.table.get(number);
    if (partition === undefined || partition.isSuspended) return undefined;
    let lane = this.#lanes.get(number);
    if (lane === undefined) {
      lane = new PartitionLane(partition, this.#options, () => {
        this.#joint.advance();
        this.askForAbsent();
      });
      this.#lanes.set(number, lane);
    }
    return lane;
  }
}

/** Validates the head, because no input from another region may trip an assertion. */
function readHead(bytes: Uint8Array): ArrivingHead {
  const head = peekEntry(bytes);
  const { origin, n } = head.dot;
  if (origin < 1 || origin > ORIGIN_MAX || n < 1)
    throw new LogDamagedError(`${origin}.${n} is not a valid dot`);
  const { joint, twoPhase } = peekLinks(bytes);
  if (twoPhase?.phase === 'commit') return { ...head, commit: twoPhase };
  return joint === undefined || joint.parts.length === 0 ? head : { ...head, parts: joint.parts };
}
