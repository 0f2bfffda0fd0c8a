import { DatabaseError } from '../../../errors/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import type { Exchange } from '../http/exchange.ts';
import { methodNotAllowed } from '../http/method.ts';
import { REPLICA_HEADER } from '../http/replica-path.ts';
import { feedScope } from '../http/request-headers.ts';
import { dataHeaders } from '../http/response.ts';

/**
 * How long one request keeps deleting. Clients give up on an HTTP request after 60 s, and in direct mode they
 * wait for only one operation.
 */
const HELD_MS_MAX = 45_000;

/**
 * `…/operations/partitionkeydelete`. Only at cluster version 1 does a large key take several engine
 * operations. Before the client would time out, it then gets 429, which makes it send the request again.
 */
export async function handleKeyDelete(exchange: Exchange): Promise<HttpResponse> {
  const { request, route, service, startedMs } = exchange;
  if (request.method !== 'POST') throw methodNotAllowed(request);
  const scope = { ...feedScope(request, route), maySuspend: true };
  if (scope.partitionKey === undefined) {
    const message = "The header 'x-ms-documentdb-partitionkey' is required to delete a partition key.";
    throw new DatabaseError('BadRequest', message);
  }
  const endMs = startedMs + (request.headers[REPLICA_HEADER] === undefined ? HELD_MS_MAX : 0);
  let charge = 0;
  do {
    const result = await service.engine.items.deletePartitionKey(scope);
    charge += result.charge;
    if (result.isUnfinished !== true)
      return { status: 200, headers: dataHeaders(exchange, { ...result, charge }), body: undefined };
  } while (service.runtime.monotonicMs() < endMs);
  const message = 'The partition key still has items. Repeat the request to delete the rest.';
  throw new DatabaseError('TooManyRequests', message, { retryAfterMs: 1 });
}
