import { compareBytes, SerialQueue } from '../base/index.ts';
import type { LevelParts } from './level-reads.ts';
import type { TableSet } from './table-set.ts';
import { RESERVED } from './write-marks.ts';

/** Tables in one call of LevelDB, which closing the store has to wait for. */
const TABLES_AT_ONCE = 8;
const AFTER_ALL_KEYS = Buffer.concat([RESERVED, RESERVED]);
/** A call blocks a thread of Node's pool, and LevelDB has one compaction thread for the whole process. */
const CALLS = new SerialQueue();

export interface CompactedStore extends LevelParts {
  readonly tables: TableSet;
  /** Writes a tombstone at or just after each key, changing no record, and runs `then` before other writes. */
  plant(keys: readonly Uint8Array[], then: () => Promise<void>): Promise<void>;
  /** Frees the tables that compactions have replaced. */
  release(): Promise<void>;
}

/**
 * Rewrites every table that has keys in [from, to). LevelDB rewrites a table of its last level only when
 * a key from the level above falls into it, so each table is sent a tombstone.
 */
export async function compactRange(store: CompactedStore, from: Uint8Array, to: Uint8Array): Promise<void> {
  const { level, life, tables, verifier } = store;
  // LevelDB begins every manual compaction by turning its write buffer into a table.
  const flush = (keys: readonly Uint8Array[]) =>
    CALLS.take(() => store.plant(keys, () => level.compactRange(AFTER_ALL_KEYS, AFTER_ALL_KEYS)));
  await flush([]);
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
    await flush(starts.slice(place, place + TABLES_AT_ONCE));
    await CALLS.take(() => level.compactRange(low, high));
    await store.release();
  }
  // Only a write reports a failed compaction. The flush also deletes tables that a cursor had kept.
  await flush([]);
  await store.release();
}
