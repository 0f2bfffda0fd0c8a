/** The checks of `--strict` on a query's text and parameters. */
import { WeightedCache } from '../../../base/index.ts';
import { runsStrictChecks, strictRefusalOf } from '../../../engine/index.ts';
import {
  azureRefusalOf,
  checkParameterNames,
  type QuerySpec,
  queryShape,
  unplannedText,
} from '../../../sql/index.ts';
import { withShortLists } from '../../protocol/index.ts';
import type { Exchange } from '../http/exchange.ts';

/** The texts of recent queries that have passed. */
const acceptedQueries = new WeightedCache<string, true>(1 << 20);

/** @throws DatabaseError `BadRequest` under `--strict`. Otherwise it sets the exchange's `strictRefusal`. */
export function checkQueryStrictly(exchange: Exchange, spec: QuerySpec): void {
  if (!runsStrictChecks(exchange.service)) return;
  const { query, parameters } = spec;
  const message = strictRefusalOf(exchange.service, () => {
    if (!acceptedQueries.get(query)) checkText(exchange, spec);
    checkParameterNames(parameters);
  });
  exchange.strictRefusal ??= message;
}

function checkText(exchange: Exchange, spec: QuerySpec): void {
  const { query } = spec;
  const refusal = azureRefusalOf(unplannedText(spec));
  if (refusal !== undefined) {
    exchange.strictRefusal ??= () => `${refusal.reason} ${withShortLists(queryShape(query))}`;
    throw refusal.error;
  }
  acceptedQueries.set(query, true, query.length + 100);
}
