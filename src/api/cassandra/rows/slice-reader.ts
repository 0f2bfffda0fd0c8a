import type { RequestContext, ScanRequest, ScanResult } from '../../../engine/index.ts';
import type { Filter } from '../../../resource/index.ts';
import type { Request } from '../request.ts';
import type { Table } from '../schema/table.ts';
import { compareText } from '../types/values.ts';
import { type Slice, STATIC_ID } from './keys.ts';
import { parseItem } from './row.ts';
import { inPieces } from './row-pieces.ts';
import { BATCH_MAX, scanPage, scanTable } from './table-scan.ts';

/** The drivers' default page, and one row to tell whether another follows. */
export const SNAPSHOT_ROWS_MAX = 5001;
/** Reading this many rows by key costs about as much as a search of an index. */
const INDEXED_ROWS_MIN = 128;
/** A read that passes over this many range-deleted rows of a partition has them swept. */
const SWEPT_ROWS_MIN = 64;
const ESTIMATED_ROWS_MIN = 8;
/** Each step reads from the start again, for one snapshot, so the steps must grow geometrically. */
const GROWTH_MIN = 1.5;

export interface SliceRead {
  readonly table: Table;
  readonly context: RequestContext;
  readonly key: string;
  /** Ascending, even if `isReversed`. */
  readonly slices: readonly Slice[];
  readonly isReversed: boolean;
  /** An index filter that all wanted rows match. */
  readonly filter: Filter | undefined;
  /** How many stored rows to read at first. */
  readonly count: number;
  /** How many more rows `take` is likely to keep. */
  readonly expected: () => number;
  /** Called once, before any row. */
  readonly open: (staticItem: Buffer | undefined) => void;
  /** Returns whether more rows are wanted. */
  readonly take: (bodies: readonly Buffer[]) => boolean;
}

/** Returns false if the rows that were taken have changed before the rest was read. */
export async function readSlices(request: Request, read: SliceRead): Promise<boolean> {
  const { table, context, key, slices, isReversed, open } = read;
  const take = (bodies: readonly Buffer[]) => inPieces(request, bodies, read.take);
  const scanOf = (itemCountMax: number): ScanRequest => ({
    path: table.path,
    partitionKey: [key],
    order: { slices, isDescending: isReversed, headId: STATIC_ID, skipsDeleted: true },
    itemCountMax,
    endsWhenFull: itemCountMax < SNAPSHOT_ROWS_MAX,
    ...context,
  });
  const wanted = read.expected();
  let { filter } = read;
  let count = Math.min(filter ? INDEXED_ROWS_MIN : SNAPSHOT_ROWS_MAX, read.count);
  let page = await scanPage(request, scanOf(count));
  open(page.head);
  if (page.head !== undefined && (page.unsweptCount ?? 0) >= SWEPT_ROWS_MIN)
    request.node.sweeps.resume(table, page.head);
  for (let taken = 0; await take(page.rows.slice(taken));) {
    const earlier = page;
    const { continuation } = earlier;
    if (continuation !== undefined)
      await scanTable(request, { ...scanOf(SNAPSHOT_ROWS_MAX), continuation }, take);
    taken = earlier.rows.length;
    if (taken < count || count === SNAPSHOT_ROWS_MAX) break;
    if (filter !== undefined && count >= INDEXED_ROWS_MIN) {
      const rest = await fewMatchesAfter(request, read, filter, earlier.rows.at(-1) as Buffer);
      if (rest !== undefined) {
        await take(rest);
        break;
      }
      filter = undefined;
    }
    const needed = nextCount(count, wanted - read.expected(), wanted);
    count = Math.min(filter ? INDEXED_ROWS_MIN : SNAPSHOT_ROWS_MAX, Math.max(read.count, needed));
    page = await scanPage(request, scanOf(count));
    if (!startsWith(page, earlier)) return false;
  }
  return true;
}

/** The stored rows that are likely to give `wanted` results, if the first `count` have given `kept`. */
function nextCount(count: number, kept: number, wanted: number): number {
  if (!(kept >= ESTIMATED_ROWS_MIN)) return 4 * count;
  // The margin is one standard error of the sample.
  return Math.ceil(count * Math.max(GROWTH_MIN, (wanted / kept) * (1 + 1 / Math.sqrt(kept))));
}

/** The rows after `last` that match the filter, in reading order. Undefined if the partition has many. */
async function fewMatchesAfter(
  request: Request,
  { table, context, key, slices, isReversed }: SliceRead,
  filter: Filter,
  last: Buffer,
): Promise<Buffer[] | undefined> {
  const scan = { path: table.path, partitionKey: [key], filter, itemCountMax: BATCH_MAX, ...context };
  if ((await scanPage(request, { ...scan, countOnly: true })).continuation !== undefined) return undefined;
  const { rows, continuation } = await scanPage(request, scan);
  if (continuation !== undefined) return undefined;
  const compare = (a: string, b: string) => (isReversed ? compareText(b, a) : compareText(a, b));
  const lastId = parseItem(last).id;
  const found: { readonly id: string; readonly body: Buffer }[] = [];
  await inPieces(request, rows, (bodies) => {
    for (const body of bodies) {
      const { id } = parseItem(body);
      if (compare(id, lastId) > 0 && slices.some(({ from, to }) => from <= id && id < to))
        found.push({ id, body });
    }
    return true;
  });
  return found.sort((a, b) => compare(a.id, b.id)).map(({ body }) => body);
}

function startsWith(page: ScanResult, start: ScanResult): boolean {
  const isSame = (a: Buffer | undefined, b: Buffer | undefined) => (a && b ? a.equals(b) : a === b);
  return isSame(page.head, start.head) && start.rows.every((body, at) => isSame(page.rows[at], body));
}
