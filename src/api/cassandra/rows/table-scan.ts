/** Scans of a table's items in the engine. */

import { FieldExtractor } from '../../../base/index.ts';
import type { RequestContext, ScanRequest, ScanResult } from '../../../engine/index.ts';
import { TOKEN_PROPERTY } from '../../../resource/index.ts';
import { scanPages } from '../../protocol/index.ts';
import type { Request } from '../request.ts';
import type { Table } from '../schema/table.ts';
import { compareText } from '../types/values.ts';
import { readContextOf } from './consistency.ts';
import type { ItemKey } from './keys.ts';
import { type Placed, positionOf, type RingRange } from './ring.ts';

const isSamePlace = (a: Placed, b: Placed | undefined) => a._pk === b?._pk && a._token === b._token;

export const BATCH_MAX = 1000;
/** The work of a call of the engine. Calls that it answers from memory would not yield by themselves. */
const CALL_WORK = 20_000;
const LISTED_PARTITIONS_MAX = 10_000;

/**
 * Scans a table page by page until `take` returns false. Resolves with false, having read nothing, if no
 * complete index has the requested order.
 */
export async function scanTable(
  request: Request,
  scan: ScanRequest,
  take: (bodies: readonly Buffer[], isLast: boolean) => boolean | Promise<boolean>,
): Promise<boolean> {
  const nextSize = (size = BATCH_MAX): number => Math.max(size, Math.min(BATCH_MAX, 4 * size));
  const reads = { scan: (one: ScanRequest) => scanPage(request, one) };
  for await (const { rows, isOrdered, continuation } of scanPages(reads, scan, { nextSize }))
    if (!isOrdered || !(await take(rows, continuation === undefined))) return isOrdered;
  return true;
}

/** Reads one page, and adds its cost to the request. */
export async function scanPage(request: Request, scan: ScanRequest): Promise<ScanResult> {
  const { steps, node, budget } = request;
  if (budget.isDue) await budget.turn();
  budget.add(CALL_WORK);
  const { items } = node.context.engine;
  const read = () => items.scan(scan);
  const page = await (steps.hasEffect ? steps.read(read) : steps.admit(read));
  request.charge += page.charge;
  request.examined += page.examinedCount;
  return page;
}

/** Reads items by key, and adds their cost to the request. */
export async function lookUp(
  request: Request,
  { path }: Table,
  context: RequestContext,
  keys: readonly { readonly partitionKey: readonly string[]; readonly id: string }[],
): Promise<readonly Buffer[]> {
  const { engine, runtime } = request.node.context;
  if (request.budget.isDue) await request.budget.turn();
  request.budget.add(CALL_WORK);
  // With `requestedAtMs`, the engine's copy of the request keeps V8's hidden class, which is faster.
  const read = () => engine.items.readMany({ path, keys, requestedAtMs: runtime.monotonicMs(), ...context });
  const { rows, charge } = await request.steps.admit(read);
  request.charge += charge;
  request.examined += rows.length;
  return rows;
}

/**
 * The first partitions of a token range, in order, found by reading the whole table. This replaces the token
 * index while the index is being built, or after a NoSQL client has removed it from the indexing policy.
 */
export async function firstPartitions(
  request: Request,
  { path, addToken }: Table,
  { min, max }: RingRange,
): Promise<Placed[]> {
  const fields = new FieldExtractor([['_pk'], [TOKEN_PROPERTY]]);
  const firstOf = (all: Placed[]) =>
    all
      .sort((a, b) => compareText(positionOf(a), positionOf(b)))
      .filter((placed, at) => !isSamePlace(placed, all[at - 1]))
      .slice(0, LISTED_PARTITIONS_MAX);
  let found: Placed[] = [];
  let last: Placed | undefined;
  await scanTable(request, { path, order: {}, ...readContextOf(request) }, (stored) => {
    const bodies = addToken ? stored.map(addToken) : stored;
    fields.expect(bodies);
    for (const body of bodies) {
      const placed = fields.read(body) as ItemKey;
      if (!isSamePlace(placed, last) && positionOf(placed) >= min && positionOf(placed) < max)
        found.push(placed);
      last = placed;
    }
    if (found.length > 2 * LISTED_PARTITIONS_MAX) found = firstOf(found);
    return true;
  });
  return firstOf(found);
}
