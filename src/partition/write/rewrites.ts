/**
 * A region sometimes writes an item again, unchanged.
 *
 * An item keeps recent updates as *replay steps* in a *replay history* until every region has them. While a
 * region is away, a full history is bounded by a *history compaction*: a full write that lets all regions
 * drop those steps.
 *
 * Another region's entry can also discard this region's version by accident: a compaction that competes with
 * a write here, or a deleted conflict (a *settle*) that names the last version left. The region then writes
 * its version again, so that it survives.
 */
import { DatabaseError } from '../../errors/index.ts';
import {
  type Correction,
  compactionOf,
  isCompaction,
  isHistoryFull,
  losesLastVersion,
  outlivesCompaction,
  registerOf,
  rewriteOf,
  type StoredPut,
} from '../../merge/index.ts';
import type { Entry } from '../codec/entry.ts';
import { epkOf, type ItemKey } from '../codec/item-key.ts';
import { correctionIntent } from './correction-intent.ts';
import type { PartitionWriter } from './partition-writer.ts';

type Host = Pick<PartitionWriter, 'lookup' | 'shown' | 'items' | 'writes'>;

/** Compacts the histories that this region has filled. After a refusal, the next update asks again. */
export async function compactHistories(partition: Host): Promise<void> {
  const keys = [...partition.items.unsettled.overgrown];
  partition.items.unsettled.overgrown.clear();
  const compactions = keys.flatMap((key) => {
    const item = partition.lookup(key);
    const visible = item && isHistoryFull(item.state) ? partition.shown(item) : undefined;
    return visible === undefined ? [] : rewrite(partition, key, visible, compactionOf(visible));
  });
  await Promise.all(compactions);
}

/** Whether `applyKeepingVersion` has to apply this entry of another region. */
export function threatensVersion({ changes: [change, other] }: Entry): boolean {
  if (change === undefined) return false;
  const { operation } = change;
  return isCompaction(operation) || (!other && operation.kind === 'settle' && operation.conflicts.length > 0);
}

/** Applies the entry by `apply`. In the same step, writes the item again if the entry would lose it. */
export function applyKeepingVersion(partition: Host, { changes: [change] }: Entry, apply: () => void): void {
  const item = change && partition.lookup(change.itemKey);
  const before = partition.shown(item);
  if (change === undefined || item === undefined || before === undefined) {
    apply();
    return;
  }
  const { itemKey: key, operation } = change;
  const { origin } = partition.writes.commitPoint().stamp;
  const keep = (correction: Correction): void => {
    const countLoss = () => partition.items.losses.report('fullWrite', key, before.dot);
    // A failed append reaches the partition's owner by `onBroken`.
    rewrite(partition, key, before, correction).then((isWritten) => isWritten || countLoss(), countLoss);
  };
  if (losesLastVersion(registerOf(item.state), operation, origin)) keep(rewriteOf(before));
  apply();
  if (!isCompaction(operation) || !outlivesCompaction(item.state, operation, origin)) return;
  const after = partition.shown(partition.lookup(key));
  if (after === undefined) return;
  // After concurrent creates, the item goes on under the winner's links.
  const [compaction, { text }] = [compactionOf(after), rewriteOf(before)];
  if (text !== compaction.text) keep({ ...compaction, text });
}

/** Applies the write before it returns. Resolves to false if this region may not write now. */
async function rewrite(
  partition: Host,
  key: ItemKey,
  visible: StoredPut,
  correction: Correction,
): Promise<boolean> {
  try {
    const transaction = partition.writes.begin(epkOf(key));
    transaction.write(key, correctionIntent(visible, correction));
    await transaction.commit();
    return true;
  } catch (error) {
    if (error instanceof DatabaseError) return false;
    throw error;
  }
}
