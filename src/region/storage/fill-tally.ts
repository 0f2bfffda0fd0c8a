import type { ShardFill } from '../../api/management/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { PartitionHost } from '../../partition/index.ts';

/**
 * The progress of filling a region: the item bytes copied and loaded for each partition. It outlives the
 * reopening that installs the seeds.
 */
export class FillTally {
  readonly #copied = new Map<PartitionNumber, number>();
  readonly #loaded = new Map<PartitionNumber, number>();

  noteCopied(partition: PartitionNumber, itemBytes: number): void {
    this.#copied.set(partition, itemBytes);
  }

  noteLoaded(partition: PartitionNumber, itemBytes: number): void {
    this.#loaded.set(partition, itemBytes);
  }

  /** Takes the figures of an open region. */
  noteOpen(open: PartitionHost): void {
    this.#loaded.clear();
    for (const number of open.numbers()) this.#loaded.set(number, open.get(number)?.applied.itemBytes ?? 0);
    for (const number of this.#copied.keys()) if (!this.#loaded.has(number)) this.#copied.delete(number);
  }

  read(): Omit<ShardFill, 'isAdmitted'> {
    let [copiedBytes, loadedBytes] = [0, 0];
    for (const number of new Set([...this.#copied.keys(), ...this.#loaded.keys()])) {
      const loaded = Math.floor(this.#loaded.get(number) ?? 0);
      loadedBytes += loaded;
      copiedBytes += Math.max(loaded, Math.floor(this.#copied.get(number) ?? 0));
    }
    return { copiedBytes, loadedBytes };
  }

  clear(): void {
    this.#copied.clear();
    this.#loaded.clear();
  }
}
