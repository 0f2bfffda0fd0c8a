/** The partitions that serve requests, and the listeners that follow them: see `PartitionTable`. */
import type { PartitionNumber } from '../../log/index.ts';
import type { Partition } from '../partition.ts';
import type { OpenedListener } from '../replicated-partition.ts';

export class OpenPartitions {
  readonly openedListeners = new Set<OpenedListener>();
  readonly durableListeners = new Set<(numbers: readonly PartitionNumber[]) => void>();
  readonly droppedListeners = new Set<(number: PartitionNumber) => void>();
  readonly #partitions = new Map<PartitionNumber, Partition>();

  get(number: PartitionNumber): Partition | undefined {
    return this.#partitions.get(number);
  }

  numbers(): Iterable<PartitionNumber> {
    return this.#partitions.keys();
  }

  all(): Partition[] {
    return [...this.#partitions.values()];
  }

  /** Those whose views background jobs may change. */
  undamaged(): Partition[] {
    return this.all().filter(({ damage }) => damage === undefined);
  }

  add(partition: Partition, parent?: PartitionNumber): void {
    this.#partitions.set(partition.number, partition);
    for (const listener of this.openedListeners) listener(partition.number, parent);
  }

  /** Replaces a suspended partition by its repaired instance. That has the same log, so no listener runs. */
  replace(partition: Partition): void {
    this.#partitions.set(partition.number, partition);
  }

  /** `end` runs before the listeners do, also for a partition that was not open. */
  remove(number: PartitionNumber, end: () => void): void {
    const wasOpen = this.#partitions.delete(number);
    end();
    if (wasOpen) for (const listener of this.droppedListeners) listener(number);
  }

  /** Call it after each group commit of the log. */
  logAdvanced(numbers: readonly PartitionNumber[]): void {
    for (const number of numbers) this.#partitions.get(number)?.sequencer.logAdvanced();
    for (const listener of this.durableListeners) listener(numbers);
  }
}
