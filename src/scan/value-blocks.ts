/**
 * Reads a range of an index in blocks. A *posting* is one index entry: a value and the number of an item that
 * has it. A block holds consecutive values, each with its item numbers. The *meter* counts postings for the
 * query's charge, and yields to the event loop at intervals.
 */
import type { ValueBlock } from '../index/index.ts';
import type { PostingMeter } from './posting-meter.ts';
import type { IndexScope, QuerySource } from './source.ts';

const BLOCK_POSTINGS = 1_024;

/** The blocks of an index range, counted by the meter. `firstPostings` can shrink the first. */
export async function* valueBlocks(
  { source, meter }: { readonly source: QuerySource; readonly meter: PostingMeter },
  scope: IndexScope,
  firstPostings = BLOCK_POSTINGS,
): AsyncGenerator<ValueBlock> {
  const cursor = source.scanValues(scope);
  try {
    let block = await cursor.next(Math.min(firstPostings, BLOCK_POSTINGS));
    for (; block !== undefined; block = await cursor.next(BLOCK_POSTINGS)) {
      await meter.read(block.numbers.length);
      yield block;
    }
  } finally {
    await cursor.close();
  }
}
