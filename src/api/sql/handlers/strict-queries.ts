/** The check of `--strict` on a query's text: Azure takes no reserved word as a name. */
import { WeightedCache } from '../../../base/index.ts';
import { runsStrictChecks, strictRefusalOf } from '../../../engine/index.ts';
import { type QuerySpec, queryShape, refuseReservedNames } from '../../../sql/index.ts';
import { withShortLists } from '../../protocol/index.ts';
import type { Exchange } from '../http/exchange.ts';

/** The texts of recent queries that have passed. */
const acceptedQueries = new WeightedCache<string, true>(1 << 20);

/** @throws DatabaseError `BadRequest` under `--strict`. Otherwise it sets the exchange's `strictRefusal`. */
export function checkQueryStrictly(exchange: Exchange, { query }: QuerySpec): void {
  if (!runsStrictChecks(exchange.service) || acceptedQueries.get(query)) return;
  if (strictRefusalOf(exchange.service, () => refuseReservedNames(query)) === undefined)
    acceptedQueries.set(query, true, query.length + 100);
  else exchange.strictRefusal ??= () => `A reserved word is a name in ${withShortLists(queryShape(query))}`;
}
