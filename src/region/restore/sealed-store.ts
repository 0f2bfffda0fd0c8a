/**
 * Encrypts the store of a scratch region: all values, and the part of a key that holds users' text.
 *
 * Encrypted text does not sort. A scan that covers whole kinds of keys, as all those of a replay do, gets
 * such keys in no particular order. Any other scan reads their whole kind, and sorts what it wants.
 */
import { asBuffer, assert } from '../../base/index.ts';
import type { TemporaryKey } from '../../log/index.ts';
import { splitTextKey } from '../../partition/index.ts';
import {
  type ScanRange,
  type Store,
  type StoreCursor,
  type StoreSnapshot,
  scanBatches,
} from '../../store/index.ts';

type Pair = [key: Buffer, value: Buffer];
type Reads = Pick<Store, 'get' | 'getMany'>;

/** Takes over `store`, and closes it. */
export function sealedStore(store: Store, key: TemporaryKey): Store {
  const sealed = (value: Uint8Array | undefined) => value && key.seal(value);
  return {
    ...readsOf(store, key),
    snapshot() {
      const snapshot = store.snapshot();
      const scan = (range: ScanRange) => cursorOf(snapshot, key, range);
      return { ...readsOf(snapshot, key), scan, close: () => snapshot.close() };
    },
    write: (writes) =>
      store.write(writes.map((one) => ({ key: hide(key, one.key), value: sealed(one.value) }))),
    batch() {
      const batch = store.batch();
      return {
        set: (name, value) => batch.set(hide(key, name), sealed(value)),
        retract: (from, to) => batch.retract(from, to),
        commit: () => batch.commit(),
        abandon: () => batch.abandon(),
      };
    },
    clear(from, to) {
      assert(!splitTextKey(from) && !splitTextKey(to), 'keys with text are cleared by whole kinds');
      return store.clear(from, to);
    },
    close: () => store.close(),
  };
}

function hide(key: TemporaryKey, name: Uint8Array): Uint8Array {
  const parts = splitTextKey(name);
  return parts === undefined ? name : Buffer.concat([parts.prefix, key.sealName(parts.text)]);
}

function reveal(key: TemporaryKey, [name, value]: Pair): Pair {
  const parts = splitTextKey(name);
  return [
    parts === undefined ? name : Buffer.concat([parts.prefix, key.openName(parts.text)]),
    key.open(value),
  ];
}

function readsOf(source: Reads, key: TemporaryKey): Reads {
  const opened = (value: Buffer | undefined) => value && key.open(value);
  return {
    get: (name) => opened(source.get(hide(key, name))),
    getMany: async (names) => (await source.getMany(names.map((name) => hide(key, name)))).map(opened),
  };
}

function cursorOf(snapshot: StoreSnapshot, key: TemporaryKey, range: ScanRange): StoreCursor {
  if (splitTextKey(range.from) === undefined && splitTextKey(range.to) === undefined) {
    const cursor = snapshot.scan(range);
    return {
      next: async (count) => (await cursor.next(count)).map((pair) => reveal(key, pair)),
      close: () => cursor.close(),
    };
  }
  let pairs: Pair[] | undefined;
  return {
    async next(count) {
      pairs ??= await sortedPairs(snapshot, key, range);
      return pairs.splice(0, count);
    },
    close: async () => undefined,
  };
}

async function sortedPairs(snapshot: StoreSnapshot, key: TemporaryKey, range: ScanRange): Promise<Pair[]> {
  const last = splitTextKey(range.to)?.prefix;
  const from = splitTextKey(range.from)?.prefix ?? range.from;
  // The last byte of a prefix is its kind.
  const to = last?.map((byte, at) => (at === last.length - 1 ? byte + 1 : byte)) ?? range.to;
  const pairs: Pair[] = [];
  for await (const batch of scanBatches(snapshot, { from, to })) {
    for (const pair of batch.map((one) => reveal(key, one)))
      if (asBuffer(range.from).compare(pair[0]) <= 0 && pair[0].compare(range.to) < 0) pairs.push(pair);
  }
  return pairs.sort(([a], [b]) => (range.reverse ? b.compare(a) : a.compare(b)));
}
