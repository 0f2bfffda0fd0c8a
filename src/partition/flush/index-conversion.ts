/**
 * Converts an index in place after the container's indexing policy has changed. Each flush converts some more
 * items, in the order of their numbers: it removes the terms that an item loses and adds those that it gains.
 * The same batch stores the progress, so it is always known under which rules a stored item is indexed.
 */
import { asBuffer, finishInTurns } from '../../base/index.ts';
import { type Indexer, type PostingGatherer, STEPPED_BYTES_MIN } from '../../index/index.ts';
import type { Store, StoreBatch } from '../../store/index.ts';
import { decodeDocument } from '../codec/record.ts';
import { documentKey, kindEnd, trailingNumber } from '../codec/store-key.ts';
import type { IndexRules } from '../indexing/index-runs.ts';
import { indexerOf } from '../indexing/mixed-rules.ts';
import {
  deleteCodes,
  deleteLeftoverCodes,
  rulesLacking,
  writeCodes,
  writeGraph,
} from '../indexing/stored-vectors.ts';
import type { PartitionReader } from '../partition-reader.ts';

/** Items converted with one batch. */
const ITEMS_PER_BATCH = 1_024;
/** A batch converts fewer items once they have produced this many postings. */
const POSTINGS_PER_BATCH = 32_768;
/** Items read at once. */
const READ_ITEMS = 64;

/** Whether any part of the index follows other rules than those of the partition's indexer. */
export function needsConversion(partition: PartitionReader): boolean {
  const { index } = partition.stored;
  const { indexer } = partition.indexes;
  const { rules } = index.committed;
  return rules !== undefined && (rules.conversion !== undefined || rules.rules !== indexer.rules);
}

/** The percentage of the index that follows the current policy; 100 only when the conversion is complete. */
export function conversionPercent(partition: PartitionReader): number {
  const { index } = partition.stored;
  const { indexer } = partition.indexes;
  if (index.committed.rules === undefined)
    return (index.firstRules ?? indexer.rules) === indexer.rules ? 100 : 0;
  if (!needsConversion(partition)) return 100;
  const { conversion } = index.committed.rules;
  if (conversion?.rules !== indexer.rules) return 0;
  return Math.min(99, Math.floor((100 * conversion.items) / Math.max(1, partition.applied.itemCount)));
}

/**
 * Starts or continues a conversion to the rules of `indexer`, if one is needed. Returns the rules that hold
 * once `postings` are stored. Only the flusher may call it, before it adds a batch's other changes.
 */
export async function convertSome(
  { number, stored: { index } }: Pick<PartitionReader, 'number' | 'stored'>,
  indexer: Indexer,
  store: Store,
  { postings, batch }: { readonly postings: PostingGatherer; readonly batch: StoreBatch },
  turn: () => Promise<void>,
): Promise<IndexRules> {
  const { rules } = index.committed;
  if (rules === undefined || (rules.conversion === undefined && rules.rules === indexer.rules)) {
    return { rules: indexer.rules };
  }
  const conversion = rules.conversion ?? { rules: indexer.rules, upTo: -1, items: 0 };
  const from = indexerOf(rules.rules, indexer);
  const to = indexerOf(conversion.rules, indexer);
  const [gone, added] = [rulesLacking(from.vectors, to.vectors), rulesLacking(to.vectors, from.vectors)];
  const begun = rules.conversion === undefined ? added : [];
  for (const rule of [...gone, ...begun]) writeGraph(number, { rule, pieces: [] }, store, batch);
  let { upTo, items } = conversion;
  const snapshot = store.snapshot();
  const cursor = snapshot.scan({ from: documentKey(number, upTo + 1), to: kindEnd(number, 'd') });
  try {
    for (const rule of begun) await deleteLeftoverCodes(number, rule, snapshot, batch);
    for (let read = 0; read < ITEMS_PER_BATCH && postings.size < POSTINGS_PER_BATCH; read += READ_ITEMS) {
      const pairs = await cursor.next(READ_ITEMS);
      for (const [key, value] of pairs) {
        await turn();
        upTo = trailingNumber(key);
        const { put } = decodeDocument(value, upTo);
        if (put.isUnindexed === true) continue;
        const text = asBuffer(put.body);
        if (text.length < STEPPED_BYTES_MIN)
          postings.replaceAll(from.termsOf(text), () => to.termsOf(text), upTo);
        else {
          const old = await finishInTurns(from.termSteps(text), turn);
          const now = await finishInTurns(to.termSteps(text), turn);
          await finishInTurns(postings.replaceSteps(upTo, old, now), turn);
        }
        deleteCodes(number, gone, put, batch);
        writeCodes(number, added, put, batch);
      }
      items += pairs.length;
      // All stored items are converted. Those that are only in memory will be indexed by the new rules.
      if (pairs.length < READ_ITEMS) return { rules: conversion.rules };
    }
  } finally {
    await cursor.close();
    await snapshot.close();
  }
  return { rules: rules.rules, conversion: { rules: conversion.rules, upTo, items } };
}
