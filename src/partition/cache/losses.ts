import type { Dot } from '../../causality/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { DISCARD_CAUSES, type DiscardCause } from '../../merge/index.ts';
import type { ItemKey } from '../codec/item-key.ts';

/** An acknowledged write of which a merge has dropped all or some changes to one item. */
export interface Loss {
  readonly partition: PartitionNumber;
  readonly cause: DiscardCause;
  /** Both can be undefined for a part of a transaction that never reached this region. */
  readonly key: ItemKey | undefined;
  readonly dot: Dot | undefined;
}

export type OnLoss = (loss: Loss) => void;

/** Counts what concurrent writes have cost one partition since it was opened. */
export class Losses {
  readonly counts = Object.fromEntries(DISCARD_CAUSES.map((one) => [one, 0])) as Record<DiscardCause, number>;
  /**
   * Writes whose client was told that it had won: conditional writes and creates that met a concurrent write
   * of their item, deletes that met another, and writes that lost a unique value.
   */
  races = 0;
  readonly #partition: PartitionNumber;
  readonly #onLoss: OnLoss | undefined;

  constructor(partition: PartitionNumber, onLoss: OnLoss | undefined) {
    this.#partition = partition;
    this.#onLoss = onLoss;
  }

  report(cause: DiscardCause, key: ItemKey | undefined, dot: Dot | undefined): void {
    this.counts[cause]++;
    if (cause === 'uniqueKey') this.races++;
    this.#onLoss?.({ partition: this.#partition, cause, key, dot });
  }
}
