/**
 * The change index is a compacted log without bodies: for each item, the last write of each origin. The
 * change feed reads it where the log is trimmed. It is ordered by dot, so a reader's position remains a
 * version vector. It is extended before each checkpoint, not on the write path.
 *
 *   z 0                          the LSN up to which the log is indexed, and the latest time up to there
 *   z 1 <item key>               the item's last writes, as a version vector
 *   z 2 <origin> <n> <item key>  the time of that write
 *   z 3 <item key>               the item may be deleted: check once its writes are stable
 */
import { ByteReader, ByteWriter } from '../../base/index.ts';
import { type Dot, type HybridTime, type Origin, VersionVector } from '../../causality/index.ts';
import type { Lsn, PartitionNumber } from '../../log/index.ts';
import { type Store, type StoreSnapshot, type StoreWrite, scanBatches } from '../../store/index.ts';
import { candidateOf } from '../cache/item-cache.ts';
import type { Checkpoint } from '../checkpoint/checkpoint-file.ts';
import { decodeEntry, peekEntry } from '../codec/entry.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { encodeVector } from '../codec/record.ts';
import { textKey } from '../codec/store-key.ts';
import type { PartitionReader } from '../partition-interfaces.ts';
import { loadItem } from '../read/item-loader.ts';

const Section = { mark: 0, item: 1, write: 2, deleted: 3, end: 4 } as const;
const SECTION_OFFSET = 5;
const BODY_OFFSET = 6;
/** Origin u16, n u48. */
const DOT_BYTES = 8;
const DOT_PADDING = '\0'.repeat(DOT_BYTES);
/** Repeated writes to an item cost one update for each window of this many items. */
const WINDOW_ITEMS = 32_768;
const BATCH_ITEMS = 1024;
const ITEMS_PER_TURN = 64;
const PRESENT = Uint8Array.of(1);

function keyIn(partition: PartitionNumber, section: number, text = ''): Buffer {
  return textKey(partition, 'z', String.fromCharCode(section) + text);
}

function writeKey(partition: PartitionNumber, { origin, n }: Dot, item: ItemKey = ''): Buffer {
  const key = keyIn(partition, Section.write, DOT_PADDING + item);
  key.writeUInt16BE(origin, BODY_OFFSET);
  key.writeUIntBE(n, BODY_OFFSET + 2, 6);
  return key;
}

/** The item that a record of the index is about, if any. */
export function indexedItemKey(key: Buffer): ItemKey | undefined {
  const section = key[SECTION_OFFSET];
  if (section === Section.mark) return undefined;
  return key.toString('utf8', BODY_OFFSET + (section === Section.write ? DOT_BYTES : 0));
}

/** The LSN up to which the index covers the log. */
export function indexedLsn(store: Pick<Store, 'get'>, partition: PartitionNumber): Lsn {
  const stored = store.get(keyIn(partition, Section.mark));
  return stored === undefined ? 0 : new ByteReader(stored).uint();
}

function timeInMark(stored: Buffer | undefined): HybridTime {
  if (stored === undefined) return 0;
  const reader = new ByteReader(stored);
  reader.uint();
  return reader.remaining > 0 ? reader.f64() : 0;
}

/** The time of a checkpoint's latest write. `position.time` ignores clocks that were too far ahead. */
export async function latestTimeIn(checkpoint: Checkpoint): Promise<HybridTime> {
  const mark = await checkpoint.get(keyIn(checkpoint.source, Section.mark));
  return Math.max(checkpoint.position.time, timeInMark(mark));
}

interface Extension {
  readonly store: Store;
  readonly partition: PartitionReader;
  /** The store at `last`. */
  readonly snapshot: StoreSnapshot;
  readonly last: Lsn;
  /** The snapshot has every write that is concurrent with one of these. */
  readonly stable: VersionVector;
  readonly turn: () => Promise<void>;
}

interface ItemWrites {
  /** One for each origin. */
  readonly writes: { dot: Dot; time: HybridTime }[];
  mayBeDeleted: boolean;
}

/** Indexes the log up to `last`, and drops deleted items from the index. Repeatable after a crash. */
export async function extendChangeIndex(extension: Extension): Promise<void> {
  const { store, partition, last, turn } = extension;
  const window = new Map<ItemKey, ItemWrites>();
  let lsn = indexedLsn(store, partition.number);
  const markKey = keyIn(partition.number, Section.mark);
  let time = timeInMark(store.get(markKey));
  for await (const entries of partition.history.log.scan(lsn + 1, last)) {
    for (const entry of entries) {
      noteEntry(entry, partition, window);
      time = Math.max(time, peekEntry(entry).time);
    }
    lsn += entries.length;
    await turn();
    partition.demandOpen();
    if (window.size < WINDOW_ITEMS && lsn < last) continue;
    const items = [...window];
    window.clear();
    while (items.length > 0) await updateItems(extension, items.splice(0, BATCH_ITEMS));
    await store.write([{ key: markKey, value: new ByteWriter(16).uint(lsn).f64(time).take() }]);
  }
  await dropDeleted(extension);
}

function noteEntry(entry: Uint8Array, partition: PartitionReader, window: Map<ItemKey, ItemWrites>): void {
  for (const { itemKey, operation } of decodeEntry(entry).changes) {
    if (!partition.holds(itemKey)) continue;
    const { dot, time, kind } = operation;
    const item = window.get(itemKey) ?? { writes: [], mayBeDeleted: false };
    window.set(itemKey, item);
    const place = item.writes.findIndex((write) => write.dot.origin === dot.origin);
    item.writes[place < 0 ? item.writes.length : place] = { dot, time };
    if (kind !== 'put') item.mayBeDeleted = true;
  }
}

function vectorIn(stored: Buffer | undefined): VersionVector {
  return stored === undefined ? new VersionVector() : VersionVector.decode(new ByteReader(stored));
}

async function updateItems(
  { store, partition, turn }: Extension,
  items: readonly [ItemKey, ItemWrites][],
): Promise<void> {
  const { number } = partition;
  const itemKeys = items.map(([key]) => keyIn(number, Section.item, key));
  const stored = await store.getMany(itemKeys);
  const batch: StoreWrite[] = [];
  for (const [place, [key, { writes, mayBeDeleted }]] of items.entries()) {
    const vector = vectorIn(stored[place]);
    for (const { dot, time } of writes) {
      const previous = { origin: dot.origin, n: vector.get(dot.origin) };
      if (previous.n >= dot.n) continue;
      if (previous.n > 0) batch.push({ key: writeKey(number, previous, key), value: undefined });
      batch.push({ key: writeKey(number, dot, key), value: new ByteWriter(8).f64(time).take() });
      vector.advance(dot.origin, dot.n);
    }
    batch.push({ key: itemKeys[place] as Buffer, value: encodeVector(vector) });
    if (mayBeDeleted) batch.push({ key: keyIn(number, Section.deleted, key), value: PRESENT });
    if (place % ITEMS_PER_TURN === 0) await turn();
  }
  partition.demandOpen();
  await store.write(batch);
}

/** Until its writes are stable, a concurrent write or a rollback can bring a deleted item back. */
async function dropDeleted({ store, partition, snapshot, stable, turn }: Extension): Promise<void> {
  const { number } = partition;
  const index = store.snapshot();
  try {
    const range = { from: keyIn(number, Section.deleted), to: keyIn(number, Section.end) };
    for await (const records of scanBatches(index, range)) {
      const obsolete: Buffer[] = [];
      for (const [marker] of records) {
        const key = marker.toString('utf8', BODY_OFFSET);
        const vector = vectorIn(index.get(keyIn(number, Section.item, key)));
        if (!stable.coversAll(vector)) continue;
        obsolete.push(marker);
        await turn();
        if (candidateOf(loadItem(snapshot, number, key)) !== undefined) continue;
        obsolete.push(keyIn(number, Section.item, key));
        for (const [origin, n] of vector.entries()) obsolete.push(writeKey(number, { origin, n }, key));
      }
      partition.demandOpen();
      await store.write(obsolete.map((key) => ({ key, value: undefined })));
    }
  } finally {
    await index.close();
  }
}

/** A write, and the items for which it is the last of its origin. */
export interface IndexedWrite {
  readonly dot: Dot;
  readonly time: HybridTime;
  readonly keys: ItemKey[];
}

/** The indexed writes that `until` covers and `after` does not: each origin's in order, merged by time. */
export async function* indexedWrites(
  store: Store,
  partition: PartitionNumber,
  after: VersionVector,
  until: VersionVector,
): AsyncGenerator<IndexedWrite> {
  const snapshot = store.snapshot();
  const streams = [...until.entries()]
    .filter(([origin, last]) => after.get(origin) < last)
    .map(([origin, last]) => writesOf(snapshot, partition, { origin, first: after.get(origin) + 1, last }));
  const heads = new Map<AsyncGenerator<IndexedWrite>, IndexedWrite>();
  const advance = async (stream: AsyncGenerator<IndexedWrite>) => {
    const next = await stream.next();
    if (next.done) heads.delete(stream);
    else heads.set(stream, next.value);
  };
  try {
    for (const stream of streams) await advance(stream);
    while (heads.size > 0) {
      const [stream, write] = [...heads].reduce((oldest, head) =>
        head[1].time < oldest[1].time ? head : oldest,
      );
      yield write;
      await advance(stream);
    }
  } finally {
    for (const stream of streams) await stream.return(undefined);
    await snapshot.close();
  }
}

async function* writesOf(
  snapshot: StoreSnapshot,
  partition: PartitionNumber,
  { origin, first, last }: { readonly origin: Origin; readonly first: number; readonly last: number },
): AsyncGenerator<IndexedWrite> {
  const range = {
    from: writeKey(partition, { origin, n: first }),
    to: writeKey(partition, { origin, n: last + 1 }),
  };
  let write: IndexedWrite | undefined;
  for await (const records of scanBatches(snapshot, range)) {
    for (const [key, value] of records) {
      const n = key.readUIntBE(BODY_OFFSET + 2, 6);
      if (write?.dot.n !== n) {
        if (write !== undefined) yield write;
        write = { dot: { origin, n }, time: new ByteReader(value).f64(), keys: [] };
      }
      write.keys.push(key.toString('utf8', BODY_OFFSET + DOT_BYTES));
    }
  }
  if (write !== undefined) yield write;
}
