/**
 * Finds the distinct values of a path without loading every item. It walks the path's index, whose *postings*
 * (value, item number) are sorted by value, and loads one item for each value. It returns no continuation:
 * the caller scans again from above the last value.
 */
import { assert } from '../../base/index.ts';
import type { CandidateScope, ItemNumber, Posting } from '../../scan/index.ts';
import type { OrderIndex } from './order-index.ts';
import type { ScanPage } from './scan-page.ts';

const POSTINGS_BATCH_SIZE = 256;
/** After this many postings of one value, the caller's next scan, which seeks past the rest, is cheaper. */
const REPEATS_MAX = 512;

export async function scanDistinct(
  { source, access, epkRange }: CandidateScope,
  index: OrderIndex,
  page: ScanPage,
): Promise<undefined> {
  assert(epkRange === undefined, 'a distinct scan covers the whole container');
  if (access.kind === 'nothing') return undefined;
  const cursor = source.scanIndex(index);
  /** The value of the last row. */
  let taken: Buffer | undefined;
  let repeats = 0;
  try {
    for (let isLast = false; !isLast && page.room > 0 && repeats < REPEATS_MAX;) {
      const postings = await cursor.next(POSTINGS_BATCH_SIZE);
      await page.meter.read(postings.length);
      isLast = postings.length < POSTINGS_BATCH_SIZE;
      for (const { value, numbers } of runsOf(postings)) {
        repeats = taken?.equals(value) ? repeats + numbers.length : 0;
        if (repeats > 0 || page.room === 0) continue;
        // An expired item keeps its postings until it is removed.
        const [first] = await source.load(numbers.slice(0, 1));
        const item = first ?? (await source.load(numbers.slice(1))).find((one) => one !== undefined);
        if (item === undefined) continue;
        page.offer(item.text, true);
        taken = value;
      }
      await page.pace.turn();
      if (taken !== undefined && page.pace.isOverdue()) break;
    }
  } finally {
    await cursor.close();
  }
  return undefined;
}

function runsOf(postings: readonly Posting[]): { value: Buffer; numbers: ItemNumber[] }[] {
  const runs: { value: Buffer; numbers: ItemNumber[] }[] = [];
  for (const { value, number } of postings) {
    const last = runs.at(-1);
    if (last !== undefined && (last.value === value || last.value.equals(value))) last.numbers.push(number);
    else runs.push({ value, numbers: [number] });
  }
  return runs;
}
