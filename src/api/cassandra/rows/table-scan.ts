/** Scans of a table's items in the engine. */
import { FieldExtractor } from '../../../base/index.ts';
import type { ScanRequest } from '../../../engine/index.ts';
import { scanPages } from '../../protocol/index.ts';
import type { Request } from '../request.ts';
import type { Table } from '../schema/table.ts';
import { compareText } from '../types/values.ts';
import { readContextOf } from './consistency.ts';
import type { ItemKey, Slice } from './keys.ts';
import { type Placed, positionOf, type RingRange, TOKEN_PROPERTY } from './ring.ts';

export const BATCH_MAX = 1000;
const LISTED_PARTITIONS_MAX = 10_000;

/**
 * Scans a table page by page until `take` returns false. Resolves with false, having read nothing, if no
 * complete index has the requested order.
 */
export async function scanTable(
  request: Request,
  scan: ScanRequest,
  take: (bodies: readonly Buffer[]) => boolean | Promise<boolean>,
): Promise<boolean> {
  const nextSize = (size = BATCH_MAX): number => Math.min(BATCH_MAX, 4 * size);
  const { steps, node } = request;
  const { items } = node.context.engine;
  const reads = {
    scan: (one: ScanRequest) => (steps.hasEffect ? steps.read(() => items.scan(one)) : items.scan(one)),
  };
  for await (const { rows, isOrdered } of scanPages(reads, scan, { payer: request, nextSize }))
    if (!isOrdered || !(await take(rows))) return isOrdered;
  return true;
}

export function idRangeOf({ from, to }: Slice, isDescending = false) {
  return { from: { value: from, isInclusive: true }, to: { value: to, isInclusive: false }, isDescending };
}

/**
 * The first partitions of a token range, in order, found by reading the whole table. This replaces the token
 * index while the index is being built, or after a NoSQL client has removed it from the indexing policy.
 */
export async function firstPartitions(
  request: Request,
  { path }: Table,
  { min, max }: RingRange,
): Promise<Placed[]> {
  const fields = new FieldExtractor([['_pk'], [TOKEN_PROPERTY]]);
  const firstOf = (all: Placed[]) =>
    all.sort((a, b) => compareText(positionOf(a), positionOf(b))).slice(0, LISTED_PARTITIONS_MAX);
  let found: Placed[] = [];
  let lastKey: string | undefined;
  await scanTable(request, { path, order: {}, ...readContextOf(request) }, (bodies) => {
    fields.expect(bodies);
    for (const body of bodies) {
      const placed = fields.read(body) as ItemKey;
      if (placed._pk !== lastKey && positionOf(placed) >= min && positionOf(placed) < max) found.push(placed);
      lastKey = placed._pk;
    }
    if (found.length > 2 * LISTED_PARTITIONS_MAX) found = firstOf(found);
    return true;
  });
  return firstOf(found);
}
