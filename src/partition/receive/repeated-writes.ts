/**
 * A region executes a retry as a first attempt if the region that holds the write is lost. When that write
 * arrives, the merge applies both, so the region of the later attempt undoes one of them (decision 132).
 *
 * For example, a client sends "add 1" to region A, which logs it and is cut off before it answers. The client
 * retries in B, which knows nothing of it, and adds 1 too. When A's write arrives, B recognizes the command
 * by its retry record, and logs "subtract 1".
 *
 * If B may not write by then, or the undoing takes more than an update or a removal, the repeat stays open
 * for gc/corrector.ts.
 */
import {
  EMPTY_ITEM,
  type ItemState,
  type Put,
  placeOf,
  type Repeat,
  revise,
  withoutIncrementsOf,
  withoutRepeat,
} from '../../merge/index.ts';
import { type Entry, retryRecordsOf } from '../codec/entry.ts';
import type { PartitionWriter } from '../write/partition-writer.ts';
import { logRevision } from '../write/revision-writes.ts';

/** Another region's put that this region has executed again, and its item before it arrived. */
interface Arrival {
  readonly repeat: Repeat;
  readonly put: Put;
  readonly before: ItemState;
}

/** Call it before the partition applies `entry`. */
export function repeatsOf(partition: PartitionWriter, entry: Entry): Arrival[] {
  const arrivals: Arrival[] = [];
  for (const { record, change } of retryRecordsOf(entry)) {
    const { itemKey, operation: put } = change;
    if (put.kind !== 'put' || record.writeCount !== 1) continue;
    const repeat = partition.retries.repeatOf(record, change);
    if (repeat === undefined || repeat.retry.dot.origin !== partition.writes.commitPoint().stamp.origin)
      continue;
    arrivals.push({ repeat, put, before: partition.lookup(itemKey)?.state ?? EMPTY_ITEM });
  }
  return arrivals;
}

/** Call it in the step that applies and logs the entry, so that no reader here sees both counted. */
export function undoRepeat(partition: PartitionWriter, arrival: Arrival): void {
  const entry = undoingOf(partition, arrival);
  // A failed append reaches the partition's owner by `onBroken`.
  if (entry !== undefined) logRevision(partition, arrival.repeat.first.itemKey, entry).catch(() => undefined);
}

function undoingOf(
  partition: PartitionWriter,
  { repeat, put: { patch, update }, before }: Arrival,
): Parameters<typeof logRevision>[2] | undefined {
  const { first, retry } = repeat;
  const { interpreters } = partition.replay;
  const item = partition.lookup(first.itemKey);
  if (item === undefined) return undefined;
  const isOpen = partition.retries.repeats.has(repeat);
  const revision =
    isOpen && first.created !== undefined ? revise(item, [], [repeat], interpreters) : undefined;
  // The repeat stays open, because updates that follow the first attempt may bring its item back.
  if (typeof revision?.write === 'string') return revision;
  if (first.itemKey !== retry.itemKey || partition.shown(item) === undefined) return undefined;
  if (isOpen && update !== undefined && placeOf(item.state, retry.dot) !== 'step') return undefined;
  const write = update
    ? withoutRepeat({ update, own: retry.dot }, before, item.state, interpreters)
    : patch && withoutIncrementsOf(patch, before, item.state);
  return write && { write, closes: isOpen ? [repeat] : [] };
}
