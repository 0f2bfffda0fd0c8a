import type { PartitionNumber } from '../../log/index.ts';
import type { EpkRange } from '../../resource/index.ts';
import type { ItemKey } from '../codec/item-key.ts';

/** The ancestry of a partition that came from a split. */
export interface SplitLineage {
  /** The partitions whose logs precede its own, oldest first. */
  readonly ancestors: readonly PartitionNumber[];
  /** Its index, from 0, among the 2^splits equal shares into which new item numbers are divided. */
  readonly share: number;
  /** The part of its ancestors' key range that it holds. */
  readonly range: EpkRange;
  /** Set after a move, when `ancestors` no longer gives the first ancestor or the number of splits. */
  readonly moved?: { readonly family: PartitionNumber; readonly splits: number } | undefined;
}

/** Whether the item is in the range. An item key starts with its effective partition key. */
export function holds({ min, max }: EpkRange, key: ItemKey): boolean {
  return key >= min && key < max;
}

/** See `Partition.family`. */
export function familyIn(descent: SplitLineage | undefined): PartitionNumber | undefined {
  return descent?.moved?.family ?? descent?.ancestors[0];
}
