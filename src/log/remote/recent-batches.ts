import type { Batch, Lsn, PartitionNumber } from '../log.ts';

const BYTES_MAX = 16 << 20;
const BATCH_OVERHEAD_BYTES = 256;

/** The newest batches, in two generations, so that replication and change feeds rarely read the engine. */
export class RecentBatches {
  /** The limit of both generations together. */
  bytesMax: () => number = () => BYTES_MAX;
  #older = new Map<PartitionNumber, Batch[]>();
  #newer = new Map<PartitionNumber, Batch[]>();
  #newerBytes = 0;

  add(batch: Batch): void {
    if (this.#newerBytes > this.bytesMax() / 2) {
      this.#older = this.#newer;
      this.#newer = new Map();
      this.#newerBytes = 0;
    }
    const batches = this.#newer.get(batch.partition);
    if (batches === undefined) this.#newer.set(batch.partition, [batch]);
    else batches.push(batch);
    this.#newerBytes += batch.data.length + BATCH_OVERHEAD_BYTES;
  }

  /** The cached batches that end at `lsn` or later, in order. */
  *from(partition: PartitionNumber, lsn: Lsn): Iterable<Batch> {
    for (const generation of [this.#older, this.#newer]) {
      const batches = generation.get(partition) ?? [];
      // Readers are usually near the tail.
      const start = batches.findLastIndex(({ lastLsn }) => lastLsn < lsn) + 1;
      for (let index = start; index < batches.length; index++) yield batches[index] as Batch;
    }
  }
}
