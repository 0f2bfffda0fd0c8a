/** Logs what a region has decided by itself about an item; see merge/revision.ts. */
import { DatabaseError } from '../../errors/index.ts';
import type { Repeat, Revision } from '../../merge/index.ts';
import { candidateOf, type HeldItem, isSuppressed } from '../codec/held-item.ts';
import { epkOf, type ItemKey, itemKey } from '../codec/item-key.ts';
import { closingRecord } from '../state/open-repeats.ts';
import { correctionIntent } from './correction-intent.ts';
import type { PartitionWriter } from './partition-writer.ts';
import type { Transaction } from './transaction.ts';

interface RevisionEntry extends Partial<Revision> {
  /** Hidden items whose updates the write includes. */
  readonly absorbed?: readonly HeldItem[];
  readonly closes?: readonly Repeat[];
}

/**
 * Applies one entry before it returns, and resolves when that is durable. The item may be hidden. Does
 * nothing if this region may not write now.
 */
export async function logRevision(
  partition: Pick<PartitionWriter, 'lookup' | 'items' | 'writes' | 'applied'>,
  key: ItemKey,
  { write, losses = [], absorbed = [], closes = [] }: RevisionEntry,
): Promise<void> {
  try {
    const transaction = partition.writes.begin(epkOf(key));
    // A revised item may get a taken value. That is a race like any other.
    transaction.allowsDuplicates = true;
    const item = partition.lookup(key);
    const version = candidateOf(item);
    if (item !== undefined && version !== undefined && write !== undefined) {
      transaction.reveal(key, version);
      // A merge of patches has none of their marks.
      const marked = { ...item.state.siblings[0], ...version };
      if (write === 'expire') remove(transaction, item);
      else transaction.write(key, write === 'delete' ? { kind: write } : correctionIntent(marked, write));
    }
    for (const duplicate of absorbed) remove(transaction, duplicate);
    if (closes.length > 0) transaction.retry = closingRecord(closes);
    // An entry needs a change: this one is a notice about an id that no item can have.
    if (write === undefined) transaction.settle(itemKey(epkOf(key), ''), []);
    const durable = transaction.commit();
    partition.items.unsettled.correctedLsn = partition.applied.lsn;
    await durable;
    for (const { cause, dot } of losses) partition.items.losses.report(cause, key, dot);
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error;
  }
}

/** An expiry would leave a hidden item's versions in the conflicts feed, if its container keeps losers. */
function remove(transaction: Transaction, item: HeldItem): void {
  const { history, siblings } = item.state;
  if (history === undefined && isSuppressed(item))
    transaction.settle(
      item.key,
      siblings.map(({ dot }) => dot),
    );
  else transaction.expire(item.key);
}
