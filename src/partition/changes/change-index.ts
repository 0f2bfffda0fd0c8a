/**
 * The change index is a compacted log without bodies: for each item, the last write of each origin. The
 * change feed reads it where the log is trimmed. It is ordered by dot, so a reader's position remains a
 * version vector. It is extended before each checkpoint, not on the write path.
 *
 *   z 0                          the LSN up to which the log is indexed, and the latest time up to there
 *   z 1 <item key>               the item's indexed writes (indexed-item.ts)
 *   z 2 <origin> <n> <item key>  the time of that write, and its `keptEtagOf`
 *   z 3 <item key>               the item may be deleted: check once its writes are stable
 */
import { ByteReader, ByteWriter, finishInTurns, sortInTurns } from '../../base/index.ts';
import type { Dot, HybridTime, Origin, VersionVector } from '../../causality/index.ts';
import type { Lsn, PartitionNumber } from '../../log/index.ts';
import { type ItemOperation, keptEtagOf } from '../../merge/index.ts';
import { type Store, type StoreBatch, type StoreSnapshot, scanBatches } from '../../store/index.ts';
import { decodeEntry, entrySteps, peekEntry } from '../codec/entry.ts';
import { candidateOf } from '../codec/held-item.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { boundKey, keyText, kindEnd, textKey } from '../codec/store-key.ts';
import type { Checkpoint } from '../history/checkpoint-file.ts';
import type { PartitionLog } from '../history/partition-log.ts';
import type { PartitionReader } from '../partition-reader.ts';
import { isLargeEntry } from '../receive/received-entries.ts';
import { itemOf, loadItem } from '../stored/item-loader.ts';
import { IndexedItem } from './indexed-item.ts';

const Section = { mark: 0, item: 1, write: 2, deleted: 3, end: 4 } as const;
const SECTION_OFFSET = 5;
const BODY_OFFSET = 6;
/** Origin u16, n u48. */
const DOT_BYTES = 8;
/** Repeated writes to an item cost one update for each window of this many items. */
const WINDOW_ITEMS = 65_536;
/** Items updated with one batch of the store, and items that are looked up at once. */
const BATCH_ITEMS = 16_384;
const LOOKUP_ITEMS = 128;
/** Items, or entries of the log, between two chances to yield. */
const ITEMS_PER_TURN = 8;
const PRESENT = Uint8Array.of(1);

function keyIn(partition: PartitionNumber, section: number, text = ''): Buffer {
  return textKey(partition, 'z', String.fromCharCode(section) + text);
}

/** The key of an item's write, from the item's key in the section `item`. */
function writeKey(itemKey: Buffer, { origin, n }: Dot): Buffer {
  const key = Buffer.allocUnsafe(itemKey.length + DOT_BYTES);
  key.set(itemKey, DOT_BYTES);
  for (let at = 0; at < SECTION_OFFSET; at++) key[at] = itemKey[at] as number;
  key[SECTION_OFFSET] = Section.write;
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
  readonly partition: Pick<PartitionReader, 'number' | 'holds' | 'demandOpen'>;
  /** Undefined if the log is damaged. The items in `snapshot` then stand in for its entries. */
  readonly log: Pick<PartitionLog, 'scan'> | undefined;
  /** The store at `last`. */
  readonly snapshot: StoreSnapshot;
  readonly last: Lsn;
  /** The stable writes. The snapshot has every write that is concurrent with one of them. */
  readonly stable: VersionVector;
  readonly turn: () => Promise<void>;
}

/** An item's last write of one origin in a window. */
interface LastWrite extends Dot {
  readonly time: HybridTime;
  /** Whether this or an earlier write of the origin in the window was something other than a put. */
  readonly mayDelete: boolean;
  readonly keptEtag: string | undefined;
  /** For an idle update: the origin's last write in the window that did not keep the same etag. */
  readonly earlier: LastWrite | undefined;
  /** The item's last write from another origin; the writes form a linked list. */
  readonly next: LastWrite | undefined;
}

type Window = Map<ItemKey, LastWrite>;

/** Indexes the log up to `last`, and drops deleted items from the index. Repeatable after a crash. */
export async function extendChangeIndex(extension: Extension): Promise<void> {
  await (extension.log === undefined ? indexItems(extension) : indexLog(extension, extension.log));
  await dropDeleted(extension);
}

/** Indexes the writes that make up the present version of each item. */
async function indexItems(extension: Extension): Promise<void> {
  const { store, partition, snapshot, last, turn } = extension;
  const { number } = partition;
  const markKey = keyIn(number, Section.mark);
  let latest = timeInMark(store.get(markKey));
  const states = { from: boundKey(number, 'k'), to: kindEnd(number, 'k') };
  for await (const records of scanBatches(snapshot, states)) {
    const window: Window = new Map();
    for (const [recordKey, record] of records) {
      await turn();
      const key = keyText(recordKey);
      const { state, visible } = itemOf(record, snapshot, number, key);
      const writes = [...state.siblings, ...(visible === undefined ? [] : [visible])].flatMap(
        ({ dot, patch, time }) => (patch?.merged ?? [dot]).map(({ origin, n }) => ({ origin, n, time })),
      );
      // `updateItems` takes the first write of each origin that the index lacks, so the highest goes first.
      for (const write of writes.sort((a, b) => a.n - b.n)) {
        const next = window.get(key);
        window.set(key, { ...write, mayDelete: false, keptEtag: undefined, earlier: undefined, next });
        latest = Math.max(latest, write.time);
      }
    }
    await updateBatch(extension, [...window.keys()], window);
  }
  await store.write([{ key: markKey, value: new ByteWriter(16).uint(last).f64(latest).take() }]);
}

async function indexLog(extension: Extension, log: Pick<PartitionLog, 'scan'>): Promise<void> {
  const { store, partition, last, turn } = extension;
  const window: Window = new Map();
  let lsn = indexedLsn(store, partition.number);
  const markKey = keyIn(partition.number, Section.mark);
  let time = timeInMark(store.get(markKey));
  for await (const entries of log.scan(lsn + 1, last)) {
    for (const [place, entry] of entries.entries()) {
      if (place % ITEMS_PER_TURN === 0) await turn();
      const { changes } = isLargeEntry(entry)
        ? await finishInTurns(entrySteps(entry), turn)
        : decodeEntry(entry);
      let count = 0;
      for (const { itemKey, operation } of changes) {
        if (++count % ITEMS_PER_TURN === 0) await turn();
        if (partition.holds(itemKey)) window.set(itemKey, withWrite(window.get(itemKey), operation));
      }
      time = Math.max(time, (changes[0]?.operation ?? peekEntry(entry)).time);
    }
    lsn += entries.length;
    partition.demandOpen();
    if (window.size < WINDOW_ITEMS && lsn < last) continue;
    // In key order, neighbouring lookups share a block of the store.
    const keys = await sortInTurns([...window.keys()], (a, b) => (a < b ? -1 : 1), turn);
    for (let from = 0; from < keys.length; from += BATCH_ITEMS)
      await updateBatch(extension, keys.slice(from, from + BATCH_ITEMS), window);
    window.clear();
    partition.demandOpen();
    await store.write([{ key: markKey, value: new ByteWriter(16).uint(lsn).f64(time).take() }]);
  }
}

function withWrite(known: LastWrite | undefined, operation: ItemOperation): LastWrite {
  const { dot, time, kind } = operation;
  if (known !== undefined && known.origin !== dot.origin)
    return { ...known, next: withWrite(known.next, operation) };
  const mayDelete = kind !== 'put' || known?.mayDelete === true;
  const keptEtag = operation.kind === 'put' ? keptEtagOf(operation) : undefined;
  let earlier: LastWrite | undefined;
  if (keptEtag !== undefined && known !== undefined)
    earlier = known.keptEtag === keptEtag ? known.earlier : { ...known, earlier: undefined, next: undefined };
  return { origin: dot.origin, n: dot.n, time, mayDelete, keptEtag, earlier, next: known?.next };
}

async function updateBatch(extension: Extension, keys: readonly ItemKey[], window: Window): Promise<void> {
  const batch = extension.store.batch();
  try {
    for (let from = 0; from < keys.length; from += LOOKUP_ITEMS)
      await updateItems(extension, keys.slice(from, from + LOOKUP_ITEMS), window, batch);
    extension.partition.demandOpen();
  } catch (error) {
    await batch.abandon();
    throw error;
  }
  await batch.commit();
}

async function updateItems(
  { store, partition, turn }: Extension,
  keys: readonly ItemKey[],
  window: Window,
  batch: StoreBatch,
): Promise<void> {
  const { number } = partition;
  await turn();
  const itemKeys = keys.map((key) => keyIn(number, Section.item, key));
  const stored = await store.getMany(itemKeys);
  for (const [place, key] of keys.entries()) {
    if (place % ITEMS_PER_TURN === 0) await turn();
    const itemKey = itemKeys[place] as Buffer;
    const item = new IndexedItem(stored[place]);
    let mayBeDeleted = false;
    for (let write = window.get(key); write !== undefined; write = write.next) {
      mayBeDeleted ||= write.mayDelete;
      if (write.earlier !== undefined) indexWrite(item, itemKey, write.earlier, batch);
      indexWrite(item, itemKey, write, batch);
    }
    batch.set(itemKey, item.encode());
    if (mayBeDeleted) batch.set(keyIn(number, Section.deleted, key), PRESENT);
  }
}

function indexWrite(item: IndexedItem, itemKey: Buffer, write: LastWrite, batch: StoreBatch): void {
  if (item.last.covers(write)) return;
  const { origin, time, keptEtag } = write;
  for (const n of item.add(write, keptEtag))
    if (n > 0) batch.set(writeKey(itemKey, { origin, n }), undefined);
  const writer = new ByteWriter(8).f64(time);
  if (keptEtag !== undefined) writer.string(keptEtag);
  batch.set(writeKey(itemKey, write), writer.take());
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
        await turn();
        const key = marker.toString('utf8', BODY_OFFSET);
        const itemKey = keyIn(number, Section.item, key);
        const item = new IndexedItem(index.get(itemKey));
        if (!stable.coversAll(item.last)) continue;
        obsolete.push(marker);
        if (candidateOf(loadItem(snapshot, number, key)) !== undefined) continue;
        obsolete.push(itemKey);
        for (const dot of item.dots()) obsolete.push(writeKey(itemKey, dot));
      }
      partition.demandOpen();
      await store.write(obsolete.map((key) => ({ key, value: undefined })));
    }
  } finally {
    await index.close();
  }
}

/** A write, and the items to which its origin has not written since. */
export interface IndexedWrite {
  readonly dot: Dot;
  readonly time: HybridTime;
  readonly items: { readonly key: ItemKey; readonly keptEtag: string | undefined }[];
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
  const noItem = keyIn(partition, Section.item);
  const range = {
    from: writeKey(noItem, { origin, n: first }),
    to: writeKey(noItem, { origin, n: last + 1 }),
  };
  let write: IndexedWrite | undefined;
  for await (const records of scanBatches(snapshot, range)) {
    for (const [key, value] of records) {
      const n = key.readUIntBE(BODY_OFFSET + 2, 6);
      const reader = new ByteReader(value);
      const time = reader.f64();
      if (write?.dot.n !== n) {
        if (write !== undefined) yield write;
        write = { dot: { origin, n }, time, items: [] };
      }
      const keptEtag = reader.remaining > 0 ? reader.string() : undefined;
      write.items.push({ key: key.toString('utf8', BODY_OFFSET + DOT_BYTES), keptEtag });
    }
  }
  if (write !== undefined) yield write;
}
