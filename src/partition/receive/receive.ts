/**
 * Applies the entries of other regions. Replication delivers them in causal order, but may repeat some. This
 * file waits until the partition can take them, skips the repeats, and has the rest applied and logged like
 * local writes.
 *
 * Two rare kinds of entry make this region write too, in the same step: one that would lose the item's
 * visible version (rewrites.ts), and one for a command that this region has executed again as a retry
 * (repeated-writes.ts).
 */
import type { Steps } from '../../base/index.ts';
import type { Lsn } from '../../log/index.ts';
import { peekChangeCount } from '../codec/entry.ts';
import type { PartitionOptions } from '../partition-options.ts';
import { type Delivery, deliverable } from '../write/delivery.ts';
import { commitInSteps } from '../write/long-commit.ts';
import { applyKeepingVersion, threatensVersion } from '../write/rewrites.ts';
import { entryPlaceOf } from '../write/sequencer.ts';
import { isLargeEntry, ReceivedEntries, type Receiver } from './received-entries.ts';
import { repeatsOf, undoRepeat } from './repeated-writes.ts';

/** Thousands of entries arrive at once after a network partition. This many take about half a millisecond. */
const ENTRIES_AT_ONCE = 32;
/** An entry with several changes is applied whole. A piece ends once such entries have this many changes. */
const JOINED_CHANGES_AT_ONCE = 8;

/** See `ReplicatedPartition.receive`. */
export async function receive(
  partition: Receiver,
  entries: readonly Uint8Array[],
  { backpressure, turn }: Pick<PartitionOptions, 'backpressure' | 'turn'>,
): Promise<void> {
  await backpressure(entries);
  partition.demandOpen();
  let durable: Promise<unknown> | undefined;
  let basedOn: Lsn = 0;
  for (let from = 0; from < entries.length;) {
    if (from > 0) await turn();
    const some = pieceAt(entries, from);
    from += some.length;
    const ahead = some.some(isLargeEntry) ? new ReceivedEntries() : undefined;
    try {
      if (ahead !== undefined) await ahead.load(partition, some, turn);
      for (let wait = obstacleOf(partition, some); wait !== undefined; wait = obstacleOf(partition, some))
        await wait;
      const fresh = admit(partition, some, ahead);
      // A duplicate of an entry may arrive while the entry itself is not durable yet.
      if (fresh.length < some.length) basedOn = partition.applied.lsn;
      const hasMore = from < entries.length;
      durable =
        applyIfLong([[partition, fresh]]) ??
        partition.history.log.atomically(
          () => apply(partition, fresh),
          () => hasMore,
        ) ??
        durable;
    } finally {
      ahead?.release();
    }
  }
  await durable;
  await partition.settled(basedOn);
}

/** The entries from `from` on that are applied between two chances to yield. */
export function pieceAt(entries: readonly Uint8Array[], from: number): Uint8Array[] {
  const limit = Math.min(entries.length, from + ENTRIES_AT_ONCE);
  let end = from;
  for (let joined = 0; end < limit && joined < JOINED_CHANGES_AT_ONCE; end++) {
    const count = peekChangeCount(entries[end] as Uint8Array);
    if (count > 1) joined += count;
  }
  return entries.slice(from, end);
}

/** See `PartitionTable.receiveTogether`. The caller has waited for backpressure. */
export async function receiveTogether(
  batches: ReadonlyMap<Receiver, readonly Uint8Array[]>,
  turn: PartitionOptions['turn'],
): Promise<void> {
  const partitions = [...batches.keys()];
  const obstacle = (): Promise<void> | undefined =>
    [...batches].reduce<Promise<void> | undefined>(
      (found, batch) => found ?? obstacleOf(...batch),
      undefined,
    );
  const ahead = new ReceivedEntries();
  try {
    for (const [partition, entries] of batches)
      if (entries.some(isLargeEntry)) await ahead.load(partition, entries, turn);
    for (let wait = obstacle(); wait !== undefined; wait = obstacle()) await wait;
    const admitted = [...batches].map(
      ([partition, entries]) => [partition, admit(partition, entries, ahead)] as const,
    );
    const applyAll = () => Promise.all(admitted.map(([partition, fresh]) => apply(partition, fresh)));
    const durable = applyIfLong(admitted) ?? partitions[0]?.history.log.atomically(applyAll);
    // A duplicate of an entry may arrive while the entry itself is not durable yet.
    const repeated = admitted.flatMap(([partition, fresh]) => (fresh.length === 0 ? [partition] : []));
    await Promise.all([durable, ...repeated.map((partition) => partition.settled(partition.applied.lsn))]);
  } finally {
    ahead.release();
  }
}

/** What the entries must wait for; undefined if the partition can apply or refuse them in this step. */
function obstacleOf(partition: Receiver, entries: readonly Uint8Array[]): Promise<void> | undefined {
  if (partition.isEnded) return undefined;
  if (partition.applied.isUnfinished) return partition.applied.unfinished;
  return partition.rollback.isDue ? partition.rollback.run() : partition.prepared.blocking(entries);
}

/** The entries that are new. Every refusal happens here, before anything is applied. */
function admit(partition: Receiver, entries: readonly Uint8Array[], ahead?: ReceivedEntries): Delivery[] {
  partition.demandOpen();
  const fresh = deliverable(partition.applied.vector, entries, ahead?.decoded);
  if (fresh.length > 0) partition.stored.horizon.admit(fresh, partition.applied.lsn, partition.number);
  return fresh;
}

/** Applies the entries in steps if their transactions have many changes, and none makes this region write. */
function applyIfLong(
  batches: readonly (readonly [Receiver, readonly Delivery[]])[],
): Promise<unknown> | undefined {
  let changeCount = 0;
  for (const [, fresh] of batches)
    for (const { changes } of fresh) if (changes.length > 1) changeCount += changes.length;
  if (changeCount < (batches[0]?.[0].sequencer.options.longCommitChanges ?? Infinity)) return undefined;
  const needsCorrection = ([partition, fresh]: (typeof batches)[number]): boolean =>
    fresh.some((entry) => threatensVersion(entry) || repeatsOf(partition, entry).length > 0);
  if (batches.some(needsCorrection)) return undefined;
  const filled = batches.filter(([, fresh]) => fresh.length > 0);
  const shares = filled.map(([{ sequencer }, fresh]) => ({ sequencer, places: fresh.map(entryPlaceOf) }));
  const durable = commitInSteps(shares, asSteps(filled.map(([, fresh]) => fresh)));
  // If this append fails, so do the later ones, and the caller awaits the last.
  durable.catch(() => undefined);
  return durable;
}

function* asSteps<T>(result: T): Steps<T> {
  yield;
  return result;
}

function apply(partition: Receiver, fresh: readonly Delivery[]): Promise<void> | undefined {
  let durable: Promise<void> | undefined;
  const commit = (entries: readonly Delivery[]) => {
    if (entries.length === 0) return;
    durable = partition.sequencer.commit(entries);
    // If this append fails, so do the later ones, and the caller awaits the last.
    durable.catch(() => undefined);
  };
  let start = 0;
  for (const [at, entry] of fresh.entries()) {
    const isThreat = threatensVersion(entry);
    if (!isThreat && repeatsOf(partition, entry).length === 0) continue;
    commit(fresh.slice(start, at));
    start = at + 1;
    // Both corrections need the item as it is just before this entry.
    const repeats = repeatsOf(partition, entry);
    if (isThreat) applyKeepingVersion(partition, entry, () => commit([entry]));
    else commit([entry]);
    for (const repeat of repeats) undoRepeat(partition, repeat);
  }
  commit(fresh.slice(start));
  return durable;
}
