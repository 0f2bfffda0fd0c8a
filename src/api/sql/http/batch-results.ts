import type { BatchOperationResult } from '../../../engine/index.ts';
import { refusalCharge } from '../../../engine/index.ts';
import type { HttpRequest } from '../../../runtime/index.ts';
import { encodeResults, isHybridRow, type ResultRow } from '../encodings/hybrid-row.ts';
import type { BatchOperation } from './batch-body.ts';
import type { Exchange } from './exchange.ts';
import { joinText } from './feed.ts';
import { isMinimal } from './request-headers.ts';

/** The body of a batch or bulk response, in the encoding of the request. */
export function resultsBody(
  request: HttpRequest,
  operations: readonly BatchOperation[],
  results: readonly BatchOperationResult[],
): Buffer {
  const areAllMinimal = isMinimal(request);
  const rows = results.map((result, place) => {
    const operation = operations[place];
    return rowOf(result, operation?.type === 'Read' || !(areAllMinimal || operation?.isMinimal));
  });
  return isHybridRow(request.body) ? encodeResults(rows) : jsonList(rows);
}

function rowOf(result: BatchOperationResult, withItem: boolean): ResultRow {
  if (result === 'failed dependency') return { statusCode: 424, requestCharge: 0 };
  if ('error' in result) {
    const { kind, substatus, retryAfterMs, message } = result.error;
    return {
      statusCode: kind.status,
      requestCharge: refusalCharge(result.error),
      subStatusCode: substatus,
      retryAfterMilliseconds: retryAfterMs && Math.ceil(retryAfterMs),
      message,
    };
  }
  const { status, charge, etag, body } = result;
  return { statusCode: status, requestCharge: charge, eTag: etag, resourceBody: withItem ? body : undefined };
}

/** Items are JSON text already, and are copied as they are. */
function jsonList(rows: readonly ResultRow[]): Buffer {
  const pieces: (Buffer | string)[] = [];
  for (const { resourceBody, ...fields } of rows) {
    if (pieces.length > 0) pieces.push(',');
    const text = JSON.stringify(fields);
    if (resourceBody === undefined) pieces.push(text);
    else pieces.push(`${text.slice(0, -1)},"resourceBody":`, resourceBody, '}');
  }
  return joinText(['[', ...pieces, ']']);
}

/** The statuses of the operations that have failed by themselves. */
export function noteFailures(exchange: Exchange, results: readonly BatchOperationResult[]): void {
  const statuses: number[] = [];
  for (const result of results) {
    if (typeof result !== 'object' || !('error' in result)) continue;
    statuses.push(result.error.kind.status);
    exchange.failure ??= result.error;
  }
  exchange.failedStatuses = statuses;
}
