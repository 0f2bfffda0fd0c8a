/**
 * Works around the JavaScript client's handling of empty pages. A long query returns empty pages until it has
 * rows. For some kinds of plan the client takes an empty page for the end, and would return an incomplete
 * result without an error.
 */
import type { FeedResult, QueryRequest } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { Exchange } from '../http/exchange.ts';
import { headerOf } from '../http/request-headers.ts';

/** How long a request is held while its query has no rows. The client's own timeout is 60 s. */
const HELD_MS_MAX = 50_000;
/** A row that keeps a page of groups from being empty. The client skips falsy rows there. */
const FILLER = ['null'];

/** The next page of a query, adapted so that the client does not stop at an empty page. */
export function queryPage(exchange: Exchange, query: QueryRequest): Promise<FeedResult> {
  const { engine, runtime } = exchange.service;
  const answering = engine.items.query(query);
  if (query.rangeId === undefined) return answering;
  const endMs = runtime.monotonicMs() + HELD_MS_MAX;
  const adapted = (page: FeedResult): FeedResult | Promise<FeedResult> => {
    const { emptyPartOf, continuation } = page;
    const version = emptyPartOf && javaScriptVersion(exchange);
    if (version === undefined) return page;
    if (emptyPartOf === 'groups') return isBefore(version, [4, 0, 0]) ? page : { ...page, rows: FILLER };
    if (continuation === undefined || !isBefore(version, [4, 10, 1])) return page;
    if (runtime.monotonicMs() > endMs) throw rankedTooLong();
    return engine.items
      .query({ ...query, continuation })
      .then((next) => adapted({ ...next, charge: next.charge + page.charge }));
  };
  return answering.then(adapted);
}

function javaScriptVersion({ request }: Exchange): number[] | undefined {
  const found = /azure-cosmos-js\/(\d+)\.(\d+)\.(\d+)/.exec(headerOf(request, 'user-agent') ?? '');
  return found?.slice(1).map(Number);
}

function isBefore(version: readonly number[], other: readonly number[]): boolean {
  const differences = version.map((part, place) => part - (other[place] ?? 0));
  return (differences.find((difference) => difference !== 0) ?? 0) < 0;
}

function rankedTooLong(): DatabaseError {
  return new DatabaseError(
    'RequestTimeout',
    `The ranked query did not end within ${HELD_MS_MAX} ms. Use @azure/cosmos 4.10.1 or later, which ` +
      'continues such a query over several requests, or add a vector or full-text index.',
  );
}
