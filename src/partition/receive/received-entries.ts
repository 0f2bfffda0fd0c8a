import { LARGE_TEXT_BYTES, type Steps } from '../../base/index.ts';
import { type ItemState, isLargeBody } from '../../merge/index.ts';
import { type Change, type Entry, entrySteps, peekChangeCount, peekDot } from '../codec/entry.ts';
import type { ItemKey } from '../codec/item-key.ts';
import type { FlushablePartition } from '../partition-interfaces.ts';
import type { PartitionWriter } from '../write/partition-writer.ts';
import type { Rollback } from '../write/rollback.ts';
import { isLargeItem, LargeMerges } from './large-merges.ts';

const CHANGES_MIN = 256;
const LOOKUPS_PER_STEP = 16;

export interface Receiver extends PartitionWriter {
  readonly stored: FlushablePartition['stored'];
  readonly rollback: Rollback;
}

export function isLargeEntry(bytes: Uint8Array): boolean {
  return bytes.length >= LARGE_TEXT_BYTES || peekChangeCount(bytes) >= CHANGES_MIN;
}

/** Decodes another region's large entries, and loads and merges their items, before they are applied. */
export class ReceivedEntries {
  readonly decoded = new Map<Uint8Array, Entry>();
  readonly #merges: LargeMerges[] = [];

  async load(partition: Receiver, entries: readonly Uint8Array[], turn: () => Promise<void>): Promise<void> {
    if (partition.applied.isUnfinished) await partition.applied.unfinished;
    partition.demandOpen();
    // All later entries of the partition wait behind a long commit, so its loading does not queue for slices.
    const { scheduler, longCommitChanges } = partition.sequencer.options;
    const isLong = entries.some((entry) => peekChangeCount(entry) >= longCommitChanges);
    const nextTurn = isLong ? scheduler.beginBlocking() : turn;
    const { promise, resolve } = Promise.withResolvers<void>();
    partition.arrivals.add(promise);
    try {
      for (const _ of this.#steps(partition, entries)) {
        await nextTurn();
        if (partition.applied.isUnfinished) await partition.applied.unfinished;
        partition.demandOpen();
      }
    } finally {
      partition.arrivals.delete(promise);
      resolve();
    }
  }

  *#steps(partition: Receiver, entries: readonly Uint8Array[]): Steps<void> {
    const { applied, items, writes } = partition;
    const merges = new LargeMerges(items.pin());
    this.#merges.push(merges);
    const changesByKey = new Map<ItemKey, Change[]>();
    const large = new Set<ItemKey>();
    for (const bytes of entries) {
      if (applied.vector.covers(peekDot(bytes))) continue;
      const entry = yield* entrySteps(bytes);
      this.decoded.set(bytes, entry);
      if (entry.retry !== undefined) yield* writes.chunks.hashAhead(entry.retry.result);
      for (const [at, change] of entry.changes.entries()) {
        const { itemKey, operation } = change;
        if (at % LOOKUPS_PER_STEP === 0) yield;
        const old = merges.pins.lookup(itemKey);
        if (old !== undefined) {
          changesByKey.set(itemKey, [...(changesByKey.get(itemKey) ?? []), change]);
          if (isLargeItem(old.state) || (operation.kind === 'put' && isLargeBody(operation.body)))
            large.add(itemKey);
        }
        if (operation.kind !== 'put') continue;
        // The index caches the unique values of a body.
        items.unique?.valuesOf(itemKey, operation.body);
        if (old?.visible === undefined) continue;
        items.unique?.valuesOf(itemKey, old.visible.body);
        yield* writes.chunks.hashAhead(operation.body);
      }
    }
    yield;
    for (const key of large)
      yield* merges.rehearse(key, (state) => preview(partition, state, changesByKey.get(key) ?? []));
  }

  release(): void {
    for (const merges of this.#merges) merges.release();
  }
}

function preview(
  { applied, items, rollback, stored, number }: Receiver,
  state: ItemState,
  changes: readonly Change[],
): void {
  if (rollback.isDue) return;
  // Another link may have delivered some of the entries meanwhile.
  const fresh = changes.filter(({ operation }) => !applied.vector.covers(operation.dot));
  stored.horizon.admit(
    fresh.map((change) => ({ changes: [change] })),
    applied.lsn,
    number,
  );
  items.previewChanges(state, fresh);
}
