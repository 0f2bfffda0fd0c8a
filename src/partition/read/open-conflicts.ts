import { type Dot, sameDot } from '../../causality/index.ts';
import type { Lsn } from '../../log/index.ts';
import { conflictsOf, EMPTY_ITEM, isOlderItem, type Loser, registerOf } from '../../merge/index.ts';
import type { EffectivePartitionKey } from '../../resource/index.ts';
import { isSuppressed } from '../codec/held-item.ts';
import { epkOf, type ItemKey } from '../codec/item-key.ts';
import type { PartitionReader } from '../partition-reader.ts';
import { duplicatesOf } from '../unique/duplicates.ts';
import { hiddenOlderVersion, hiddenVersion, reversalOf } from '../unique/lost-values.ts';

/** An unresolved losing write, and the key of its item. */
export interface OpenConflict {
  readonly key: ItemKey;
  readonly loser: Loser;
}

/** The other visible items that now hold a unique value of the losing write; none without unique keys. */
export function holdersOf(partition: PartitionReader, { key, loser }: OpenConflict): readonly ItemKey[] {
  const { unique } = partition.items;
  if (unique === undefined) return [];
  const holders = new Set<ItemKey>();
  for (const value of unique.valuesOf(key, loser.body)) {
    for (const other of unique.claimants(value)) {
      if (other !== key && partition.shown(partition.lookup(other)) !== undefined) holders.add(other);
    }
  }
  return [...holders];
}

/**
 * For a loser whose item is not visible: whether the item lost a unique value to another, and is not known to
 * be deleted. The current holders of the values do not answer that, because they may have changed since.
 */
export function hasGivenWay(partition: PartitionReader, { key, loser }: OpenConflict): boolean {
  const item = partition.lookup(key);
  if (partition.items.unique === undefined || item === undefined || loser.isTombstone === true) return false;
  const { siblings, tombstones } = registerOf(item.state);
  if (tombstones.some(({ incarnation }) => incarnation === loser.incarnation)) return false;
  // An item that was suppressed and then removed is recorded as a losing create. So is the loser of two
  // creates, whose item may have left no trace. In doubt the answer is yes, because merge procedures drop a
  // write if they are told that its item is gone.
  return isSuppressed(item) || (loser.isCreate && siblings.length === 0);
}

/** Whether ending the conflict would discard an item that is older than the value which it lost. */
export function isHiddenOlderItem(partition: PartitionReader, { key, loser }: OpenConflict): boolean {
  const item = partition.lookup(key);
  const isCarried = item && registerOf(item.state).conflicts?.some(({ dot }) => sameDot(dot, loser.dot));
  return !isCarried && hiddenOlderVersion(item, partition) !== undefined;
}

/** Whether gc/corrector.ts has yet to give a value back, join duplicates, or take back a repeated write. */
export function awaitsCorrection(partition: PartitionReader): boolean {
  const { items } = partition;
  if (items.unsettled.correctedLsn > partition.durable.lsn) return true;
  const isShown = (key: ItemKey) => partition.shown(partition.lookup(key)) !== undefined;
  const isCorrectable = (key: ItemKey): boolean => {
    const item = partition.lookup(key);
    const version = hiddenVersion(item, partition);
    if (item === undefined || version === undefined) return false;
    return (
      duplicatesOf(item, items.unique).some(isShown) ||
      (isOlderItem(version) && reversalOf(item, items) !== undefined)
    );
  };
  return partition.retries.repeats.size > 0 || items.unsettled.suppressed().some(isCorrectable);
}

/** The loser's item, and the items that claim one of its unique values, whether visible or not. */
export function contestedItems(
  { items: { unique } }: PartitionReader,
  { key, loser }: OpenConflict,
): readonly ItemKey[] {
  const others = unique?.valuesOf(key, loser.body).flatMap((value) => unique.claimants(value)) ?? [];
  return [...new Set([key, ...others])];
}

/** The loser, and the puts and deletes that it competes with now. */
export function contendersOf(partition: PartitionReader, conflict: OpenConflict): readonly Dot[] {
  const dots = [conflict.loser.dot];
  for (const key of contestedItems(partition, conflict)) {
    const { siblings, buried = [], tombstones } = registerOf(partition.lookup(key)?.state ?? EMPTY_ITEM);
    for (const { dot } of [...siblings, ...buried]) dots.push(dot);
    for (const { incarnation, deletes } of tombstones) {
      if (incarnation === conflict.loser.incarnation) dots.push(...deletes);
    }
  }
  return dots;
}

/** The conflicts of one item. */
export function conflictsIn(partition: PartitionReader, key: ItemKey): readonly Loser[] {
  const item = partition.lookup(key);
  return item === undefined ? [] : conflictsOf(item.state, isSuppressed(item));
}

/**
 * The conflicts of all items, or of one logical partition. The caller must not report them until `basedOn` is
 * durable.
 */
export function openConflicts(
  partition: PartitionReader,
  epk?: EffectivePartitionKey,
): {
  readonly conflicts: readonly OpenConflict[];
  readonly basedOn: Lsn;
} {
  const conflicts: OpenConflict[] = [];
  partition.applied.finish();
  for (const key of partition.items.unsettled.conflicted()) {
    if (epk !== undefined && epkOf(key) !== epk) continue;
    const item = partition.lookup(key);
    if (item === undefined) continue;
    for (const loser of conflictsOf(item.state, isSuppressed(item))) conflicts.push({ key, loser });
  }
  // The absence of a conflict may depend on the newest entry.
  return { conflicts, basedOn: partition.applied.lsn };
}
