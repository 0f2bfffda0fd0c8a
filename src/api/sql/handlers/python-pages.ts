/** Keeps the Python client from repeating or losing rows when ranges split or merge during its query. */
import { rangeIdOf } from '../../../account/index.ts';
import type { FeedResult, QueryRequest } from '../../../engine/index.ts';
import type { Exchange } from '../http/exchange.ts';

/** The continuation of an empty last page. */
const END = 'end';
const NO_ROWS = { query: 'SELECT * FROM c WHERE false', parameters: [] };

/**
 * Runs one page for the Python client, which mishandles 410/1002. So a range that has split or merged is
 * still served, and the response names that range, because an unknown id makes the client read the ranges
 * again.
 *
 * Once the client knows of a merge, it ends the query at the last rows of the next-to-last former range.
 * After an empty page it goes on to the next range instead, so each such range ends with an empty page.
 */
export async function pythonPage({ service }: Exchange, query: QueryRequest): Promise<FeedResult> {
  const { items, resources } = service.engine;
  const { continuation, ...first } = query;
  const { rangeId, epkRange } = query;
  const asked = continuation === END ? { ...first, spec: NO_ROWS } : query;
  const page = await items.query({ ...asked, keepsFormerRange: true });
  if (rangeId === undefined) return page;
  const endsInside = () =>
    resources
      .containerOf(query.path)
      .partitions.some((one) => one.range.min === epkRange?.max && rangeIdOf(one) === rangeId);
  const isLast = page.continuation === undefined && page.rows.length > 0;
  const needsEnd = isLast && endsInside();
  return { ...page, rangeId, continuation: needsEnd ? END : page.continuation };
}
