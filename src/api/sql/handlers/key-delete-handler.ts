import { DatabaseError } from '../../../errors/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import type { Exchange } from '../http/exchange.ts';
import { methodNotAllowed } from '../http/method.ts';
import { feedScope } from '../http/request-headers.ts';
import { dataHeaders } from '../http/response.ts';

/** `…/operations/partitionkeydelete`. */
export async function handleKeyDelete(exchange: Exchange): Promise<HttpResponse> {
  const { request, route, service } = exchange;
  if (request.method !== 'POST') throw methodNotAllowed(request);
  const scope = { ...feedScope(request, route), maySuspend: true };
  if (scope.partitionKey === undefined) {
    const message = "The header 'x-ms-documentdb-partitionkey' is required to delete a partition key.";
    throw new DatabaseError('BadRequest', message);
  }
  const head = await service.engine.items.deletePartitionKey(scope);
  return { status: 200, headers: dataHeaders(exchange, head), body: undefined };
}
