/**
 * Gives a vector index its view of a query's snapshot. An item's *code* is its vector in the index's
 * encoding. It is read from the store, unless the item is dirty (newer in memory): then the stored version is
 * outdated, and the code is computed from the item's text. Expired items count too.
 */
import type { VectorRule } from '../../index/index.ts';
import type { Lsn, PartitionNumber } from '../../log/index.ts';
import type { ItemNumber } from '../../scan/index.ts';
import { type StoreSnapshot, scanBatches } from '../../store/index.ts';
import { codeKey, codesEnd, trailingNumber } from '../codec/store-key.ts';
import { readDirectory, readHead } from '../indexing/graph-directory.ts';
import { readGraph, readPiece } from '../indexing/stored-vectors.ts';
import type { VectorSource } from '../indexing/vector-source.ts';
import type { SnapshotOverlays } from './snapshot-overlays.ts';

export interface SnapshotParts {
  readonly number: PartitionNumber;
  readonly lsn: Lsn;
  readonly snapshot: StoreSnapshot;
  readonly overlays: SnapshotOverlays;
  readonly keepFor: VectorSource['keepFor'];
}

export function snapshotCodes(rule: VectorRule, parts: SnapshotParts): VectorSource {
  const { number: partition, lsn, snapshot, overlays, keepFor } = parts;
  const stored = { partition, rule, store: snapshot };
  const isCurrent = (number: ItemNumber): boolean => !overlays.isOutdated(number);
  return {
    lsn,
    keepFor,
    unstoredNumbers: () => overlays.dirtyNumbers(),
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
      const items = numbers.map((number) => overlays.findDirty(number));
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
