/**
 * Works around the JavaScript client's handling of empty pages. A long query returns empty pages until it has
 * rows. For some kinds of plan the client takes an empty page for the end, and would return an incomplete
 * result without an error.
 */
import type { FeedResult, QueryRequest } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { clientOf } from '../../protocol/index.ts';
import type { Exchange } from '../http/exchange.ts';

/** How long a request is held while its query has no rows. The client's own timeout is 60 s. */
const HELD_MS_MAX = 50_000;
/** A row that keeps a page of groups from being empty. The client skips falsy rows there. */
const FILLER = ['null'];

/** The next page of a query, adapted so that the client does not stop at an empty page. */
export function queryPage(exchange: Exchange, query: QueryRequest): Promise<FeedResult> {
  const { engine, runtime } = exchange.service;
  const answering = engine.items.query(query);
  if (query.rangeId === undefined) return answering;
  const { endsAtEmptyGroups, endsAtEmptyRanking } = clientOf(exchange.request);
  const endMs = runtime.monotonicMs() + HELD_MS_MAX;
  const adapted = (page: FeedResult): FeedResult | Promise<FeedResult> => {
    const { emptyPartOf, continuation } = page;
    if (emptyPartOf === 'groups' && endsAtEmptyGroups) return { ...page, rows: FILLER };
    if (emptyPartOf !== 'ranking' || continuation === undefined || !endsAtEmptyRanking) return page;
    if (runtime.monotonicMs() > endMs) throw rankedTooLong();
    return engine.items
      .query({ ...query, continuation })
      .then((next) => adapted({ ...next, scan: next.scan ?? page.scan, charge: next.charge + page.charge }));
  };
  return answering.then(adapted);
}

function rankedTooLong(): DatabaseError {
  return new DatabaseError(
    'RequestTimeout',
    `The ranked query did not end within ${HELD_MS_MAX} ms. Use @azure/cosmos 4.10.1 or later, which ` +
      'continues such a query over several requests, or add a vector or full-text index.',
  );
}
