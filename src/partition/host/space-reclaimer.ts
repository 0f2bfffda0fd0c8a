import type { Store, StoreFiles } from '../../store/index.ts';
import { boundKey, kindEnd, partitionBounds } from '../codec/store-key.ts';
import type { FlushablePartition } from '../partition-interfaces.ts';
import type { PartitionHost } from './partition-host.ts';

/** What makes a compaction worth its cost: the bytes that it frees, and their share of a partition. */
const WORTHWHILE = { bytes: 4 << 20, share: 1 / 4 };
const WORTHWHILE_WHEN_FULL = { bytes: 1 << 20, share: 1 / 32 };
/**
 * On a full disk, a compaction waits for deletions to stop, because it needs room for the remaining items.
 */
const QUIET_ROUNDS = 3;
/** Without deletions, a store may hold this many versions of an item, each with this much beside its text. */
const STORED_FACTOR = 2;
const STORED_OVERHEAD_BYTES = 128;

export interface SpaceReclaimerOptions {
  readonly store: Store;
  readonly host: PartitionHost;
  readonly space?: { readonly isFull: boolean; spendReserve(): Promise<void> } | undefined;
  /** Called when a partition has lost `bytes` of items, which its checkpoints and log may still hold. */
  readonly onShrunk?: (partition: FlushablePartition, bytes: number) => void;
}

/** Bytes of a partition's items: the most since its last compaction, and at the last round. */
interface Size {
  peak: number;
  last: number;
}

/**
 * Compacts the store where many items were deleted: tombstones are too small to start a compaction by
 * themselves. The reclaimer persists nothing: after a restart the store's size shows what is left to do.
 */
export class SpaceReclaimer {
  readonly #options: SpaceReclaimerOptions;
  readonly #sizes = new WeakMap<FlushablePartition, Size>();
  /** Rounds since a partition last shrank. */
  #quietRounds = 0;
  #isRunning = false;

  constructor(options: SpaceReclaimerOptions) {
    this.#options = options;
  }

  /** Runs a round, unless one is under way. Call it about once a second, when all partitions are open. */
  async tick(): Promise<void> {
    const { store, space } = this.#options;
    if (store.files === undefined || this.#isRunning) return;
    this.#isRunning = true;
    try {
      const worthwhile = space?.isFull ? WORTHWHILE_WHEN_FULL : WORTHWHILE;
      await this.#reclaimItems(store.files, worthwhile);
    } finally {
      this.#isRunning = false;
    }
  }

  /** Compacts the partitions whose items have shrunk enough since their last compaction. */
  async #reclaimItems(files: StoreFiles, worthwhile: typeof WORTHWHILE): Promise<void> {
    const { host, space, onShrunk } = this.#options;
    const due: [FlushablePartition, Size][] = [];
    this.#quietRounds += 1;
    for (const partition of host.undamaged()) {
      const size = this.#sizes.get(partition) ?? this.#measure(files, partition);
      const { itemBytes } = partition.applied;
      if (itemBytes < size.last) this.#quietRounds = 0;
      // While deletions go on, compacting at each halving keeps the total work linear.
      const share = itemBytes < size.last ? 1 / 2 : worthwhile.share;
      size.peak = Math.max(size.peak, itemBytes);
      size.last = itemBytes;
      if (size.peak - itemBytes > share * size.peak) due.push([partition, size]);
    }
    const freed = due.reduce((sum, [, { peak, last }]) => sum + peak - last, 0);
    const kept = due.reduce((sum, [, { last }]) => sum + last, 0);
    if (freed < worthwhile.bytes) return;
    if (space?.isFull && freed < kept && this.#quietRounds < QUIET_ROUNDS) return;
    await space?.spendReserve();
    for (const [partition, size] of due) {
      const { from, to } = partitionBounds(partition.number);
      await host.flush(partition);
      files.compact(from, to);
      onShrunk?.(partition, size.peak - size.last);
      size.peak = size.last;
    }
  }

  #measure(files: StoreFiles, partition: FlushablePartition): Size {
    const { number, history } = partition;
    const stored = files.sizeOf(boundKey(number, 'd'), kindEnd(number, 'd'));
    const earlier = history.checkpoints().map(({ position }) => position.itemBytes);
    const size = {
      peak: Math.max(
        stored / STORED_FACTOR - STORED_OVERHEAD_BYTES * partition.applied.itemCount,
        ...earlier,
      ),
      last: 0,
    };
    this.#sizes.set(partition, size);
    return size;
  }
}
