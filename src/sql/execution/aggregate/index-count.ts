/**
 * Counts the items that match a filter from indexes alone. The filter is an `Access`, a tree of index scans,
 * and must be *exact*: every item that it finds matches. A single range is counted by its *postings* (index
 * entries), mostly without decoding them. Otherwise the matching item numbers are collected and counted.
 */
import { type CandidateScope, gatherCandidates } from '../../../scan/index.ts';
import type { Execution } from '../execution.ts';

/** Numbers or postings counted at once. */
const COUNT_CHUNK = 1_024;
/** The charge for counting an index range, in postings: only the blocks at its edges are opened. */
const COUNTED_BLOCKS_COST = 200;
/** A count may gather far more candidates than a read: it loads nothing, and a number takes eight bytes. */
const COUNT_GATHER_MAX = 1_000_000;

/** How many items an exact access finds; undefined when that cannot be told without loading items. */
export async function countExactly(execution: Execution, scope: CandidateScope): Promise<number | undefined> {
  const { access, epkRange, source, meter } = scope;
  if (access.kind === 'nothing') return 0;
  if (!access.isExact) return undefined;
  if (epkRange === undefined) {
    // Below an array an item can have several entries, so entries count items only for a single value.
    const isEachOnce = access.kind === 'scan' && (access.isPoint || !access.isBelowArray);
    if (isEachOnce || access.kind === 'everything') {
      meter.postings += COUNTED_BLOCKS_COST;
      return source.count(access.kind === 'everything' ? undefined : access);
    }
    if (access.kind === 'except') {
      meter.postings += COUNTED_BLOCKS_COST;
      return (await source.count()) - (await source.count(access));
    }
  } else if (access.kind === 'everything') {
    const cursor = source.scanNumbers({ epkRange, isBare: true });
    const count = await countAll(execution, cursor);
    meter.postings += count;
    return count;
  }
  const gathered = await gatherCandidates({ ...scope, postingsPerLoad: COUNT_GATHER_MAX }, COUNT_GATHER_MAX);
  if (gathered === undefined || !gathered.isExact || !gathered.isConfined) return undefined;
  return gathered.numbers.length;
}

async function countAll(
  execution: Execution,
  cursor: { next(count: number): Promise<unknown[]>; close(): Promise<void> },
): Promise<number> {
  try {
    for (let count = 0; ;) {
      const chunk = await cursor.next(COUNT_CHUNK);
      count += chunk.length;
      if (chunk.length < COUNT_CHUNK) return count;
      await execution.pacing.worked(chunk.length);
    }
  } finally {
    await cursor.close();
  }
}
