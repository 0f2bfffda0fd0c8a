/** The input of a leading `$sample`: documents at random positions, found by counting those between them. */
import type { SortedRequest } from '../../../engine/index.ts';
import type { Batches } from '../pipeline/index.ts';
import type { Query } from './query.ts';

/** For a larger sample, or a larger share of the collection, a scan is cheaper. */
const SAMPLE_MAX = { size: 1_000, share: 1 / 20, bytes: 16 << 20 };
const COUNTED_PAGE_MAX = 16_384;
const IN_NATURAL_ORDER: SortedRequest = { branches: [{ bounds: [] }], assumed: {} };

/** Undefined if the collection has shrunk meanwhile, or if the rows take too much memory. */
async function rowsAt(query: Query, positions: readonly number[]): Promise<Buffer[] | undefined> {
  const rows: Buffer[] = [];
  let continuation: string | undefined;
  for (let passed = 0, bytes = 0; bytes <= SAMPLE_MAX.bytes; await query.operation.pause()) {
    const gap = (positions[rows.length] as number) - passed;
    const request: SortedRequest = gap > 0 ? { rows: 'none', ...IN_NATURAL_ORDER } : IN_NATURAL_ORDER;
    const page = await query.sortedPage(request, Math.min(gap || 1, COUNTED_PAGE_MAX), { continuation });
    const [row] = gap > 0 ? [] : page.rows;
    if (row !== undefined && rows.push(row) === positions.length) return rows;
    bytes += row?.length ?? 0;
    passed += page.count;
    continuation = page.continuation;
    if (continuation === undefined) break;
  }
  return undefined;
}

/** A uniform sample of `size` documents of a query without a filter, or else all of its documents. */
export async function* sampleOrAll(query: Query, size: number): Batches {
  // A transaction has to learn which documents it has read.
  const isEligible = size > 0 && size <= SAMPLE_MAX.size && query.operation.transaction === undefined;
  const count = isEligible ? await query.count() : 0;
  if (count === 0 || size > SAMPLE_MAX.share * count) return yield* query.batches();
  const positions = new Set<number>();
  while (positions.size < size) positions.add(Math.floor(query.options.context.random() * count));
  const rows = await rowsAt(
    query,
    [...positions].sort((a, b) => a - b),
  );
  if (rows === undefined) yield* query.batches();
  else for (const row of rows) yield query.build([row]);
}
