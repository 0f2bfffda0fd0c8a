/**
 * The directory of a saved graph lets a search walk the graph in the store. It has the item number of each
 * slot, and lists the items that the graph lacks or has with an older vector. Each flush extends that list,
 * so the directory is exact in every snapshot, also after a crash.
 *
 * Its records hold float64 numbers. Place 0 is the head, then come the slots' items, then the list.
 *
 * The *graph* belongs to a vector index: it links each vector to near ones, and a search walks it from the
 * `entry` node. Its nodes are numbered *vector slots*. It is saved only now and then, so items change after
 * it.
 */
import { assert } from '../../base/index.ts';
import type { GraphDirectory, VectorRule } from '../../index/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { Incarnation } from '../../merge/index.ts';
import { type Store, type StoreBatch, type StoreSnapshot, scanBatches } from '../../store/index.ts';
import { directoryKey } from '../codec/store-key.ts';

export interface GraphHead {
  readonly entry: number;
  readonly slots: number;
  /** The length of the list of changed items. */
  readonly changedCount: number;
  /** The number of records after the head. */
  readonly records: number;
}

export interface ListedDirectory extends GraphDirectory {
  readonly changed: readonly Incarnation[];
}

/** One vector index in a store. */
interface Place<Reads> {
  readonly partition: PartitionNumber;
  readonly rule: VectorRule;
  readonly store: Reads;
}

type Stored = Place<Pick<Store, 'get'>>;
type Writes = Pick<StoreBatch, 'set'>;

const RECORD_NUMBERS = 8_192;
/** A directory is deleted when its list exceeds one in this many slots, because a walk then saves little. */
const CHANGED_SHARE = 8;

const keyAt = ({ partition, rule }: Place<unknown>, place: number) => directoryKey(partition, rule.id, place);
const encode = (numbers: ArrayLike<number>) => new Uint8Array(Float64Array.from(numbers).buffer);
const decode = (record: Uint8Array) => new Float64Array(new Uint8Array(record).buffer);

export function readHead(at: Stored): GraphHead | undefined {
  const record = at.store.get(keyAt(at, 0));
  if (record === undefined) return undefined;
  const [entry = 0, slots = 0, changedCount = 0, records = 0] = decode(record);
  return { entry, slots, changedCount, records };
}

export async function readDirectory(at: Place<StoreSnapshot>, head: GraphHead) {
  const all = new Float64Array(head.slots + head.changedCount);
  let length = 0;
  for await (const pairs of scanBatches(at.store, { from: keyAt(at, 1), to: keyAt(at, head.records + 1) }))
    for (const [, record] of pairs) {
      all.set(decode(record), length);
      length += record.length / Float64Array.BYTES_PER_ELEMENT;
    }
  assert(length === all.length, 'a directory has what its head counts');
  return { entry: head.entry, numbers: all.subarray(0, head.slots), changed: [...all.subarray(head.slots)] };
}

/** Replaces the directory, also one that `listChanged` has extended in this batch. Undefined deletes it. */
export function writeDirectory(at: Stored, directory: ListedDirectory | undefined, batch: Writes): void {
  const old = readHead(at);
  for (let place = 0; old !== undefined && place <= old.records + 1; place++)
    batch.set(keyAt(at, place), undefined);
  if (directory === undefined || directory.changed.length * CHANGED_SHARE > directory.numbers.length) return;
  const { entry, numbers, changed } = directory;
  let records = 0;
  for (const list of [numbers, changed])
    for (let from = 0; from < list.length; from += RECORD_NUMBERS)
      batch.set(keyAt(at, ++records), encode(list.slice(from, from + RECORD_NUMBERS)));
  batch.set(keyAt(at, 0), encode([entry, numbers.length, changed.length, records]));
}

/** Adds the items of a flush to the list, if the index has a directory. Call it once for a batch. */
export function listChanged(at: Stored, numbersOf: () => readonly Incarnation[], batch: Writes): void {
  const head = readHead(at);
  const numbers = head === undefined ? [] : numbersOf();
  if (head === undefined || numbers.length === 0) return;
  const [changedCount, records] = [head.changedCount + numbers.length, head.records + 1];
  if (changedCount * CHANGED_SHARE > head.slots) {
    writeDirectory(at, undefined, batch);
    return;
  }
  batch.set(keyAt(at, records), encode(numbers));
  batch.set(keyAt(at, 0), encode([head.entry, head.slots, changedCount, records]));
}
