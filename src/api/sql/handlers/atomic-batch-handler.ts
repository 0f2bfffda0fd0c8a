import type {
  BatchOperationResult,
  BatchRequest,
  BatchOperation as EngineOperation,
} from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { parsePartitionKeyHeader, samePartitionKey } from '../../../resource/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import { clientOf } from '../../protocol/index.ts';
import { type BatchOperation, optionsOf, parseBatch } from '../http/batch-body.ts';
import { noteFailures, resultsBody } from '../http/batch-results.ts';
import type { Exchange } from '../http/exchange.ts';
import {
  addContext,
  containerPath,
  isMinimal,
  type Mutable,
  partitionKeyOf,
} from '../http/request-headers.ts';
import { addRequestId } from '../http/request-id.ts';
import { dataHeaders } from '../http/response.ts';
import { markIfDecided } from './deciding.ts';

/** The limit on the request's body. */
const BATCH_BYTES_MAX = 2 * 1024 * 1024;

/**
 * Runs a transactional batch. The response is 200, or 207 when an operation failed, because clients discard
 * the results of the individual operations if the status is 400 or above.
 */
export async function handleAtomicBatch(exchange: Exchange): Promise<HttpResponse> {
  const { request, route, service } = exchange;
  if (request.body.length > BATCH_BYTES_MAX) {
    throw new DatabaseError('RequestEntityTooLarge', 'Request size is too large');
  }
  const operations = parseBatch(request.body);
  if (operations.length === 0) {
    throw new DatabaseError('BadRequest', 'Batch request has no operations.');
  }
  const partitionKey = partitionKeyOf(request);
  for (const { partitionKey: own } of operations) {
    if (own === undefined || partitionKey === undefined) continue;
    if (!samePartitionKey(parsePartitionKeyHeader(own), partitionKey)) {
      throw new DatabaseError(
        'BadRequest',
        'One or more operations within the batch request have a different partition key value than the ' +
          'request.',
      );
    }
  }
  const hasOneEtag = clientOf(request).hasOneBatchEtag;
  const batch: Mutable<BatchRequest> = {
    path: containerPath(route),
    partitionKey,
    operations: operations.map((operation) => engineOperation(operation, hasOneEtag)),
  };
  addContext(request, batch);
  addRequestId(exchange, batch);
  if (isMinimal(request)) batch.isMinimal = true;
  markIfDecided(exchange, batch, batch.operations);
  const answer = await service.engine.items.batch(batch);
  noteFailures(exchange, answer.results);
  const body = resultsBody(request, operations, withOverflowLast(answer.results));
  const headers = dataHeaders(exchange, answer);
  const isMixed =
    hasOneEtag &&
    answer.results.some((one) => typeof one === 'object' && 'status' in one && one.status === 304);
  return { status: answer.isCommitted && !isMixed ? 200 : 207, headers, body };
}

/** Azure measures the response after all operations, so it blames the last one for a response too large. */
function withOverflowLast(results: readonly BatchOperationResult[]): readonly BatchOperationResult[] {
  const overflow = results.find(
    (one) => typeof one === 'object' && 'error' in one && one.error.code === 'ResponseTooLarge',
  );
  return overflow === undefined ? results : [...results.filter((one) => one !== overflow), overflow];
}

function engineOperation(operation: BatchOperation, hasOneEtag: boolean): EngineOperation {
  const { type, id, resourceBody: body } = operation;
  const conditions = optionsOf(operation);
  if (type === 'Create') return { kind: 'create', body, ...conditions };
  if (type === 'Upsert') return { kind: 'upsert', body, ...conditions };
  if (id === undefined) throw new DatabaseError('BadRequest', `The ${type} operation lacks an id.`);
  // For the .NET and Java clients, the service keeps one etag per operation, whichever condition it names.
  if (type === 'Read' && hasOneEtag && conditions.ifMatch !== undefined)
    return { kind: 'read', id, ifNoneMatch: conditions.ifMatch, ...conditions };
  if (type === 'Read') return { kind: 'read', id, ...conditions };
  if (type === 'Delete') return { kind: 'delete', id, ...conditions };
  return { kind: type === 'Replace' ? 'replace' : 'patch', id, body, ...conditions };
}
