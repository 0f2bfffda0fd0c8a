/**
 * Gives a vector index its view of a query's snapshot. An item's *code* is its vector in the index's
 * encoding. It is read from the store, unless the item is dirty (newer in memory): then the stored version is
 * `hidden`, and the code is computed from the item's text. Expired items count too.
 */
import type { VectorRule } from '../../index/index.ts';
import type { Lsn, PartitionNumber } from '../../log/index.ts';
import type { ItemNumber } from '../../scan/index.ts';
import { type StoreSnapshot, scanBatches } from '../../store/index.ts';
import { codeKey, codesEnd, trailingNumber } from '../codec/store-key.ts';
import { readDirectory, readHead } from '../indexing/graph-directory.ts';
import { readGraph, readPiece } from '../indexing/stored-vectors.ts';
import type { VectorSource } from '../indexing/vector-source.ts';
import type { HiddenNumbers } from './source-cursors.ts';
import type { UnstoredItem } from './unstored-item.ts';

export interface SnapshotParts {
  readonly number: PartitionNumber;
  readonly lsn: Lsn;
  readonly snapshot: StoreSnapshot;
  readonly hidden: HiddenNumbers;
  /** The dirty items that are visible, and those that have expired. */
  readonly unstored: readonly ReadonlyMap<ItemNumber, UnstoredItem>[];
  readonly keepFor: VectorSource['keepFor'];
}

export function snapshotCodes(rule: VectorRule, parts: SnapshotParts): VectorSource {
  const { number: partition, lsn, snapshot, hidden, unstored, keepFor } = parts;
  const stored = { partition, rule, store: snapshot };
  const isCurrent = (number: ItemNumber): boolean => !hidden.has(number) || hidden.isExpired(number);
  return {
    lsn,
    keepFor,
    unstoredNumbers: () => unstored.flatMap((items) => [...items.keys()]),
    savedGraph: () => readGraph(partition, rule, snapshot),
    graphHead: () => readHead(stored),
    async storedGraph(head) {
      const { changed, ...directory } = await readDirectory(stored, head);
      const pieceAt = (place: number) => readPiece(partition, rule, place, snapshot);
      return { graph: { ...directory, pieceAt }, changed };
    },
    async *storedCodes(after) {
      const range = { from: codeKey(partition, rule.id, after + 1), to: codesEnd(partition, rule.id) };
      for await (const pairs of scanBatches(snapshot, range))
        yield pairs
          .map(([key, code]) => [trailingNumber(key), code] as const)
          .filter(([number]) => isCurrent(number));
    },
    async codesOf(numbers) {
      const items = numbers.map((number) => unstored.find((some) => some.has(number))?.get(number));
      const wanted = numbers.filter((number, place) => items[place] === undefined && isCurrent(number));
      const keys = wanted.map((number) => codeKey(partition, rule.id, number));
      const codes = keys.length === 0 ? [] : await snapshot.getMany(keys);
      return numbers.map((number, place) => {
        const item = items[place];
        return item === undefined ? codes[wanted.indexOf(number)] : rule.codeOf(item.text);
      });
    },
  };
}
