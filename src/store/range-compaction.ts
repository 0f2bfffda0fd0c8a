/**
 * Frees the disk space of deleted records in a key range. LevelDB does that only when a *compaction* rewrites
 * the files (*tables*) that hold them, and its own `compactRange` may leave tables of the last level as they
 * are. So this file first *plants* a harmless tombstone in the key range of each table, which forces the
 * rewrite. It works on a few tables at a time, and verifies them first, because a compaction would copy
 * damage under new checksums.
 */
import { compareBytes, SerialQueue } from '../base/index.ts';
import type { LevelParts } from './level-reads.ts';
import type { TableSet } from './table-set.ts';
import { RESERVED } from './write-marks.ts';

/** The tables compacted in one LevelDB call. Closing the store has to wait for that call. */
const TABLES_AT_ONCE = 8;
const AFTER_ALL_KEYS = Buffer.concat([RESERVED, RESERVED]);
/** A call blocks a thread of Node's pool, and LevelDB has one compaction thread for the whole process. */
const CALLS = new SerialQueue();

export interface CompactedStore extends LevelParts {
  readonly tables: TableSet;
  /** Writes a tombstone at or just after each key, hiding no record. `then` runs before other writes. */
  plant(keys: readonly Uint8Array[], then: () => Promise<void>): Promise<void>;
  /** Frees the tables that compactions have replaced. */
  release(): Promise<void>;
  /** Resolves when the snapshots that are open now have closed. */
  snapshotsClosed(): Promise<void>;
}

/** Turns the write buffer into a table, with which LevelDB begins every manual compaction. */
export function flush(store: CompactedStore, planted: readonly Uint8Array[] = []): Promise<void> {
  return CALLS.take(() =>
    store.plant(planted, () => store.level.compactRange(AFTER_ALL_KEYS, AFTER_ALL_KEYS)),
  );
}

/**
 * Rewrites every table that has keys in [from, to). LevelDB rewrites a table of its last level only when
 * a key from the level above falls into it, so each table is sent a tombstone.
 */
export async function compactRange(store: CompactedStore, from: Uint8Array, to: Uint8Array): Promise<void> {
  const { level, life, tables, verifier } = store;
  // A compaction keeps every record that a snapshot can see.
  await store.snapshotsClosed();
  await flush(store);
  tables.refresh();
  const starts = tables.runs
    .flat()
    .flatMap(({ isReplaced, record }) => (isReplaced ? [] : record))
    .filter(({ smallest, largest }) => compareBytes(smallest, to) < 0 && compareBytes(largest, from) >= 0)
    .map(({ smallest }) => (compareBytes(smallest, from) < 0 ? from : smallest))
    .sort(compareBytes);
  for (let place = 0; place < starts.length; place += TABLES_AT_ONCE) {
    const low = starts[place] as Uint8Array;
    const high = starts[place + TABLES_AT_ONCE] ?? to;
    life.check();
    await verifier.verifySpan({ low, high, reverse: false });
    await flush(store, starts.slice(place, place + TABLES_AT_ONCE));
    await CALLS.take(() => level.compactRange(low, high));
    await store.release();
  }
  // A cursor keeps the tables that it began with. LevelDB deletes them at the first flush after it closes.
  await store.snapshotsClosed();
  // Only a write reports a failed compaction.
  await flush(store);
  await store.release();
}
