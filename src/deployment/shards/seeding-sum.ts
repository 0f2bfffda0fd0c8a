/**
 * A new or wiped region fills itself by copying checkpoints from a peer (*seeding*), each shard on its own.
 * This adds up the shards' progress in bytes.
 */
import type { RegionStatus, StorageStatus } from '../../api/management/index.ts';
import { addFields } from './combine.ts';

type Progress = NonNullable<StorageStatus['seeding']>;

/** The checkpoints that one region has copied. The sum does not fall when a shard ends or retries. */
export class SeedingSum {
  readonly #shards = new Map<number, Progress>();

  /** Takes the status of each shard. Undefined unless some shard is copying. */
  update(statuses: readonly (RegionStatus | undefined)[]): Progress | undefined {
    const copies = statuses.map((status) => status?.storage?.seeding);
    if (copies.every((copy) => copy === undefined)) {
      // A silent shard may be loading its seeds, while its neighbours have yet to ask for theirs.
      if (!statuses.includes(undefined)) this.#shards.clear();
      return undefined;
    }
    for (const [shard, copy] of copies.entries()) {
      if (copy === undefined) continue;
      const known = this.#shards.get(shard) ?? copy;
      this.#shards.set(shard, {
        copiedBytes: Math.max(known.copiedBytes, copy.copiedBytes),
        totalBytes: Math.max(known.totalBytes, copy.totalBytes),
      });
    }
    return [...this.#shards.values()].reduce(addFields);
  }
}
