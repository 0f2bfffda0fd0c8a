/**
 * Deleting a whole logical partition takes one log entry, which hides its items at once. Each item is then
 * deleted by an ordinary write, in the background or when a new item needs its place. This file makes those
 * deletes, as *drafts*: the form in which a transaction passes its writes to the log.
 */
import { DatabaseError } from '../../errors/index.ts';
import type { HeldItem } from '../codec/held-item.ts';
import type { ItemKey } from '../codec/item-key.ts';
import type { PartitionReader } from '../partition-reader.ts';
import type { ItemDraft } from './item-draft.ts';

export function deleteDraft(key: ItemKey, before: HeldItem | undefined): ItemDraft {
  const nothing = { put: undefined, edits: undefined, update: undefined, verdict: undefined };
  return { key, before, endsOld: true, isExpiry: false, ...nothing };
}

/**
 * Adds deletes of the hidden items whose ids or unique values the drafts take. Otherwise a concurrent update
 * of such an item could win against the new one.
 * @throws DatabaseError `RetryWith` for a transaction that numbered a new item before the deletion began.
 */
export function withHiddenDeleted(
  drafts: readonly ItemDraft[],
  partition: Pick<PartitionReader, 'deletions' | 'lookup' | 'items'>,
): readonly ItemDraft[] {
  const { deletions } = partition;
  const { unique } = partition.items;
  if (deletions.all.length === 0) return drafts;
  const result = new Map(drafts.map((draft) => [draft.key, draft]));
  for (const { key, put } of drafts) {
    if (put === undefined) continue;
    if (deletions.ends(key, put.incarnation))
      throw new DatabaseError('RetryWith', 'The partition key was deleted while this transaction ran.');
    const holders = unique?.valuesOf(key, put.body).flatMap((value) => unique.claimants(value)) ?? [];
    for (const other of [key, ...holders]) {
      const item = partition.lookup(other);
      if (!deletions.hides(item)) continue;
      result.set(other, { ...(result.get(other) ?? deleteDraft(other, item)), endsOld: true });
    }
  }
  return [...result.values()];
}
