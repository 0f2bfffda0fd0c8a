/**
 * A region executes a retry as a first attempt if the region that holds the write is lost. When that write
 * arrives, the merge counts the increments of both, so the later region subtracts one set (decision 132).
 */
import { type ItemState, type Patch, withoutIncrementsOf } from '../../merge/index.ts';
import type { Entry } from '../codec/entry.ts';
import type { ItemKey } from '../codec/item-key.ts';
import type { FlushablePartition, PartitionWriter } from '../partition-interfaces.ts';
import { correctionIntent } from './correction-intent.ts';

type Host = Pick<FlushablePartition, 'lookup' | 'shown' | 'retries'> & Pick<PartitionWriter, 'write'>;

/** Another region's patch that this region has executed again, and the item before the patch arrived. */
interface Repeat {
  readonly key: ItemKey;
  readonly patch: Patch;
  readonly before: ItemState;
}

/** Call it before the partition applies `entry`. */
export function repeatOf(partition: Host, { changes, retry }: Entry): Repeat | undefined {
  const [change] = changes;
  if (retry === undefined || changes.length > 1 || change?.operation.kind !== 'put') return undefined;
  const { patch } = change.operation;
  if (patch === undefined || !partition.retries.hasRepeated(retry, change)) return undefined;
  const before = partition.lookup(change.itemKey)?.state;
  return before && { key: change.itemKey, patch, before };
}

/** Call it in the step that applies and logs the entry, so that no reader here sees both counted. */
export function undoRepeat(partition: Host, { key, patch, before }: Repeat): void {
  const item = partition.lookup(key);
  const visible = partition.shown(item);
  const correction = item && withoutIncrementsOf(patch, before, item.state);
  if (visible === undefined || correction === undefined) return;
  // A region that may not write keeps both. A failed append reaches the partition's owner by `onBroken`.
  partition.write(key, () => correctionIntent(visible, correction)).catch(() => undefined);
}
