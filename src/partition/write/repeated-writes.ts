/**
 * A region executes a retry as a first attempt if the region that holds the write is lost. When that write
 * arrives, the merge applies both, so the region of the later attempt undoes one of them (decision 132).
 *
 * For example, a client sends "add 1" to region A, which logs it and is cut off before it answers. The client
 * retries in B, which knows nothing of it, and adds 1 too. When A's write arrives, B recognizes the command
 * by its retry record, and logs "subtract 1".
 */
import type { Dot } from '../../causality/index.ts';
import {
  type ItemOperation,
  type ItemState,
  type Put,
  withoutIncrementsOf,
  withoutRepeat,
} from '../../merge/index.ts';
import { type Entry, retryRecordsOf } from '../codec/entry.ts';
import type { ItemKey } from '../codec/item-key.ts';
import type { FlushablePartition, PartitionWriter } from '../partition-interfaces.ts';
import { correctionIntent } from './correction-intent.ts';

type Host = Pick<FlushablePartition, 'lookup' | 'shown' | 'retries' | 'replay'> &
  Pick<PartitionWriter, 'write'>;

/** Another region's patch that this region has executed again, and the item before the patch arrived. */
interface Repeat {
  readonly key: ItemKey;
  readonly put: Put;
  /** This region's write. */
  readonly own: Dot;
  readonly before: ItemState;
}

/** Call it before the partition applies `entry`. */
export function repeatsOf(partition: Host, entry: Entry): Repeat[] {
  const { changes } = entry;
  const repeats: Repeat[] = [];
  if (!changes.some(({ operation }) => isPartial(operation))) return repeats;
  for (const { record, change } of retryRecordsOf(entry)) {
    const { itemKey: key, operation: put, statement } = change;
    const own = isPartial(put) && partition.retries.repeatOf(record, change);
    // Only a statement that has made a single change can be undone.
    if (!own || changes.some((one) => one !== change && (statement === undefined || one.itemKey === key)))
      continue;
    const before = partition.lookup(key)?.state;
    if (before !== undefined) repeats.push({ key, put, own, before });
  }
  return repeats;
}

function isPartial(operation: ItemOperation): operation is Put {
  return operation.kind === 'put' && (operation.patch ?? operation.update) !== undefined;
}

/** Call it in the step that applies and logs the entry, so that no reader here sees both counted. */
export function undoRepeat(partition: Host, { key, put: { patch, update }, own, before }: Repeat): void {
  const item = partition.lookup(key);
  const visible = partition.shown(item);
  if (item === undefined || visible === undefined) return;
  const correction = update
    ? withoutRepeat({ update, own }, before, item.state, partition.replay.interpreters)
    : patch && withoutIncrementsOf(patch, before, item.state);
  if (correction === undefined) return;
  // A region that may not write keeps both. A failed append reaches the partition's owner by `onBroken`.
  partition.write(key, () => correctionIntent(visible, correction)).catch(() => undefined);
}
