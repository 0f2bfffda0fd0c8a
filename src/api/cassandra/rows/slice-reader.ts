import type { RequestContext, ScanRequest, ScanResult } from '../../../engine/index.ts';
import type { Request } from '../request.ts';
import type { Table } from '../schema/table.ts';
import { type Slice, STATIC_ID } from './keys.ts';
import { scanPage, scanTable } from './table-scan.ts';

/** The drivers' default page, and one row to tell whether another follows. */
export const SNAPSHOT_ROWS_MAX = 5001;

export interface SliceRead {
  readonly table: Table;
  readonly context: RequestContext;
  readonly key: string;
  /** Ascending, even if `isReversed`. */
  readonly slices: readonly Slice[];
  readonly isReversed: boolean;
  /** How many stored rows to read at first. */
  readonly count: number;
  /** Called once, before any row. */
  readonly open: (staticItem: Buffer | undefined) => void;
  /** Returns whether more rows are wanted. */
  readonly take: (bodies: readonly Buffer[]) => boolean;
}

/** Returns false if the rows that were taken have changed before the rest was read. */
export async function readSlices(request: Request, read: SliceRead): Promise<boolean> {
  const { table, context, key, slices, isReversed, open, take } = read;
  const scanOf = (itemCountMax: number): ScanRequest => ({
    path: table.path,
    partitionKey: [key],
    order: { slices, isDescending: isReversed, headId: STATIC_ID },
    itemCountMax,
    endsWhenFull: itemCountMax < SNAPSHOT_ROWS_MAX,
    ...context,
  });
  let count = Math.min(SNAPSHOT_ROWS_MAX, read.count);
  let page = await scanPage(request, scanOf(count));
  open(page.head);
  for (let taken = 0; take(page.rows.slice(taken)); ) {
    const earlier = page;
    const { continuation } = earlier;
    if (continuation !== undefined)
      await scanTable(request, { ...scanOf(SNAPSHOT_ROWS_MAX), continuation }, take);
    taken = earlier.rows.length;
    if (taken < count || count === SNAPSHOT_ROWS_MAX) break;
    count = Math.min(SNAPSHOT_ROWS_MAX, 4 * count);
    page = await scanPage(request, scanOf(count));
    if (!startsWith(page, earlier)) return false;
  }
  return true;
}

function startsWith(page: ScanResult, start: ScanResult): boolean {
  const isSame = (a: Buffer | undefined, b: Buffer | undefined) => (a && b ? a.equals(b) : a === b);
  return isSame(page.head, start.head) && start.rows.every((body, at) => isSame(page.rows[at], body));
}
