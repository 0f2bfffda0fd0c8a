import type { Dot } from '../../causality/index.ts';
import type { Lsn } from '../../log/index.ts';
import { conflictsOf, EMPTY_ITEM, type Loser, registerOf } from '../../merge/index.ts';
import type { EffectivePartitionKey } from '../../resource/index.ts';
import { isSuppressed } from '../cache/item-cache.ts';
import { epkOf, type ItemKey } from '../codec/item-key.ts';
import type { PartitionReader } from '../partition-interfaces.ts';

/** A losing write that nobody has dealt with yet, and the item that it was about. */
export interface OpenConflict {
  readonly key: ItemKey;
  readonly loser: Loser;
}

/** The other items that have a unique value of the losing write now; none without unique keys. */
export function holdersOf(partition: PartitionReader, { key, loser }: OpenConflict): readonly ItemKey[] {
  const { unique } = partition;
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
 * Of a loser whose item is not shown: whether that gave way to another over a unique value, and is not known
 * to be deleted. Who has the values now does not tell: they may have changed hands since.
 */
export function hasGivenWay(partition: PartitionReader, { key, loser }: OpenConflict): boolean {
  const item = partition.lookup(key);
  if (partition.unique === undefined || item === undefined || loser.isTombstone === true) return false;
  const { siblings, tombstones } = registerOf(item.state);
  if (tombstones.some(({ incarnation }) => incarnation === loser.incarnation)) return false;
  // What gave way and was ended is carried as a create. So is the loser of two creates, of whose item no
  // trace may be left: in doubt it gave way, since procedures drop a write whose item they are told is gone.
  return isSuppressed(item) || (loser.isCreate && siblings.length === 0);
}

/** The loser's item, and those that claim one of its unique values, shown or not. */
export function contestedItems(
  { unique }: PartitionReader,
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
 * The conflicts of all items, or of those of one partition key value, and the last entry that they rest on:
 * to be shown once that is durable.
 */
export function openConflicts(
  partition: PartitionReader,
  epk?: EffectivePartitionKey,
): {
  readonly conflicts: readonly OpenConflict[];
  readonly basedOn: Lsn;
} {
  const conflicts: OpenConflict[] = [];
  for (const key of partition.unsettled.conflicted()) {
    if (epk !== undefined && epkOf(key) !== epk) continue;
    const item = partition.lookup(key);
    if (item === undefined) continue;
    for (const loser of conflictsOf(item.state, isSuppressed(item))) conflicts.push({ key, loser });
  }
  // That an item has none, or none any more, may rest on what is newest.
  return { conflicts, basedOn: partition.applied.lsn };
}
