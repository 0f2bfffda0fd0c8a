/**
 * What a log knows of each partition in memory: its first and last entry, and where its entries lie in the
 * *active segment*, the file that is being written. When that file is full, those offsets move to its
 * *footer*, which has one row for each partition.
 */
import { assert, type ByteReader, type ByteWriter } from '../base/index.ts';
import type { Lsn, PartitionNumber } from './log.ts';

/**
 * The minimum distance, in bytes, between two points of one partition. A point is an (LSN, offset) pair in a
 * segment's sparse index, from which a reader scans forward.
 */
export const POINT_DISTANCE = 4096;

/**
 * The in-memory state of one partition's log. It is only a few numbers, since a node has thousands of them.
 */
export class PartitionState {
  readonly number: PartitionNumber;
  /** The oldest retained entry. */
  head: Lsn = 1;
  /** Last durable entry. */
  tail: Lsn = 0;
  /** The last accepted entry; ahead of `tail` while appends are in flight. */
  acceptedTail: Lsn = 0;
  isDropping = false;
  /** The last group with entries of this partition, as GroupCommit counts them since the log was opened. */
  lastGroup = 0;
  /** The points in the active segment, as LSN, offset, LSN, offset, …; undefined if it has no entry there. */
  points: number[] | undefined;

  constructor(number: PartitionNumber) {
    this.number = number;
  }

  /** Empties the log, which continues after `lsn`. */
  startAt(lsn: Lsn): void {
    this.head = lsn + 1;
    this.tail = lsn;
    this.acceptedTail = lsn;
    this.points = undefined;
  }

  /** Notes an entry's offset in the active segment, and adds a point if the last one is far enough back. */
  place(lsn: Lsn, offset: number): void {
    if (this.points === undefined) this.points = [lsn, offset];
    else if (offset >= (this.points.at(-1) ?? 0) + POINT_DISTANCE) this.points.push(lsn, offset);
  }
}

/** The states of a log's partitions, and the numbers of the dropped ones. */
export class PartitionTable {
  readonly #states = new Map<PartitionNumber, PartitionState>();
  readonly #dropped = new Set<PartitionNumber>();
  /** Dropped partitions with entries in the active segment. Their footer rows show compaction the garbage. */
  readonly droppedFromActive: PartitionState[] = [];

  get(number: PartitionNumber): PartitionState | undefined {
    return this.#states.get(number);
  }

  isDropped(number: PartitionNumber): boolean {
    return this.#dropped.has(number);
  }

  dropped(): PartitionNumber[] {
    return [...this.#dropped];
  }

  /** The state of a partition, created if it is new. */
  obtain(number: PartitionNumber): PartitionState {
    let state = this.#states.get(number);
    if (state === undefined) {
      assert(!this.#dropped.has(number), 'a dropped partition does not come back');
      state = new PartitionState(number);
      this.#states.set(number, state);
    }
    return state;
  }

  drop(number: PartitionNumber): void {
    const state = this.#states.get(number);
    if (state?.points !== undefined) this.droppedFromActive.push(state);
    this.#states.delete(number);
    this.#dropped.add(number);
  }

  /** Whether all the partition's entries up to `lsn` have been trimmed or dropped. */
  isForgotten(number: PartitionNumber, lsn: Lsn): boolean {
    const state = this.#states.get(number);
    return state === undefined ? this.#dropped.has(number) : state.head > lsn;
  }

  states(): Iterable<PartitionState> {
    return this.#states.values();
  }

  /** The numbers of all partitions that have ever had a durable entry, except dropped ones. */
  durable(): PartitionNumber[] {
    const found: PartitionNumber[] = [];
    for (const state of this.#states.values()) if (state.tail > 0) found.push(state.number);
    return found;
  }

  /**
   * Writes the durable heads and tails, then the dropped partitions. Numbers are sorted and delta-encoded.
   */
  encode(writer: ByteWriter): void {
    const durable = [...this.#states.values()].filter((state) => state.tail > 0);
    writer.uint(durable.length);
    let last = 0;
    for (const state of durable.sort((a, b) => a.number - b.number)) {
      writer
        .uint(state.number - last)
        .uint(state.head)
        .uint(state.tail);
      last = state.number;
    }
    writer.uint(this.#dropped.size);
    last = 0;
    for (const number of [...this.#dropped].sort((a, b) => a - b)) {
      writer.uint(number - last);
      last = number;
    }
  }

  static decode(reader: ByteReader): PartitionTable {
    const table = new PartitionTable();
    let number = 0;
    for (let left = reader.uint(); left > 0; left--) {
      number += reader.uint();
      const state = table.obtain(number);
      state.head = reader.uint();
      state.tail = reader.uint();
      state.acceptedTail = state.tail;
    }
    number = 0;
    for (let left = reader.uint(); left > 0; left--) {
      number += reader.uint();
      table.#dropped.add(number);
    }
    return table;
  }
}
