import type { PartitionNumber } from '../../log/index.ts';
import type { EpkRange } from '../../resource/index.ts';
import type { ItemKey } from '../codec/item-key.ts';

/** Where a partition comes from that took the place of a part of another one. */
export interface SplitLineage {
  /** The partitions whose logs precede its own, oldest first. */
  readonly ancestors: readonly PartitionNumber[];
  /** Which of 2^splits equal shares of the numbers of new items is its own, from 0. */
  readonly share: number;
  /** What it holds of what its ancestors held. */
  readonly range: EpkRange;
  /** After a move, `ancestors` no longer tell the first ancestor or the number of splits. */
  readonly moved?: { readonly family: PartitionNumber; readonly splits: number } | undefined;
}

/** Whether the item is in the range: its key starts with what bounds are compared with. */
export function holds({ min, max }: EpkRange, key: ItemKey): boolean {
  return key >= min && key < max;
}

/** See `Partition.family`. */
export function familyIn(descent: SplitLineage | undefined): PartitionNumber | undefined {
  return descent?.moved?.family ?? descent?.ancestors[0];
}
