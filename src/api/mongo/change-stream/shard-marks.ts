/**
 * Spares a change stream from polling each of many ranges. A mark is a number that changes when a collection
 * is written to. The stream asks each shard once for its marks, and reads only the collections whose mark
 * changed.
 */
import { type ContainerRecord, shardsOf } from '../../../account/index.ts';
import type { HybridTime } from '../../../causality/index.ts';
import type { Items, LogMarks } from '../../../engine/index.ts';
import type { Collection, Namespace } from '../catalog/collection.ts';

const POLL_MS_PER_SHARD = 10;
const POLL_MS_MAX = 1_000;

export class ShardMarks {
  readonly #known = new Map<number, LogMarks>();
  readonly #shards = new WeakMap<ContainerRecord, readonly number[]>();
  #askedCount = 0;

  /**
   * The interval between calls of `look` that limits a stream to 100 requests a second, for up to 100 shards.
   */
  get pollMs(): number {
    return Math.min(this.#askedCount * POLL_MS_PER_SHARD, POLL_MS_MAX);
  }

  /** Fetches the current marks from the shards of these collections. See `ChangeRequest.fenceTime`. */
  async look(
    items: Pick<Items, 'logMarks'>,
    collections: readonly Collection[],
    fenceTime: HybridTime | undefined,
  ): Promise<void> {
    const paths = new Map<number, Namespace>();
    for (const { record, path } of collections)
      for (const shard of this.#shardsOf(record)) paths.set(shard, path);
    this.#askedCount = paths.size;
    await Promise.all(
      [...paths].map(async ([shard, path]) => {
        const answer = await items.logMarks({
          path,
          shard,
          known: this.#known.get(shard)?.digest,
          fenceTime,
        });
        if (answer.marks !== undefined) this.#known.set(shard, answer);
      }),
    );
  }

  /**
   * The collection's mark as of the last `look`. NaN, which equals nothing, if a shard does not know it yet.
   */
  markOf({ record }: Collection): number {
    const markIn = (shard: number) => this.#known.get(shard)?.marks?.get(record.rid) ?? Number.NaN;
    return this.#shardsOf(record).reduce((sum, shard) => sum + markIn(shard), 0);
  }

  #shardsOf(record: ContainerRecord): readonly number[] {
    const shards = this.#shards.get(record) ?? shardsOf(record);
    this.#shards.set(record, shards);
    return shards;
  }
}
