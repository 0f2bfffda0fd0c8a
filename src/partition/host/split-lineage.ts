import type { PartitionNumber } from '../../log/index.ts';
import type { EpkRange } from '../../resource/index.ts';
import type { ItemKey } from '../codec/item-key.ts';

/** Where a partition comes from that took the place of a part of another one. */
export interface SplitLineage {
  /** Oldest first, one at least. */
  readonly ancestors: readonly PartitionNumber[];
  /** Which of 2^ancestors.length equal shares of the numbers of new items is its own, from 0. */
  readonly share: number;
  /** What it holds of what its ancestors held. */
  readonly range: EpkRange;
}

/** Whether the item is in the range: its key starts with what bounds are compared with. */
export function holds({ min, max }: EpkRange, key: ItemKey): boolean {
  return key >= min && key < max;
}
