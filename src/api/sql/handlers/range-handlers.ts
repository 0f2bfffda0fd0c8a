import { type JsonObject, murmur3x86Hash32 } from '../../../base/index.ts';
import type { Exchange, Reply } from '../http/exchange.ts';
import { methodNotAllowed } from '../http/method.ts';
import { isQuery } from '../http/query-request.ts';
import { containerPath, headerOf } from '../http/request-headers.ts';
import { commonHeaders, METADATA_CHARGE } from '../http/response.ts';
import { metadataFeed } from './metadata-feed.ts';

/**
 * All current partition key ranges of a container, without the parents of splits. A client that asks only for
 * changes gets the whole list once anything has changed, and merges it into its cache.
 */
export function handleRanges(exchange: Exchange): Reply {
  const { request, route, service } = exchange;
  if (request.method !== 'GET' && request.method !== 'HEAD' && !isQuery(request))
    throw methodNotAllowed(request);
  const path = containerPath(route);
  const ranges = service.engine.resources.listPartitionKeyRanges(path);
  const etag = etagOf(ranges);
  const known = headerOf(request, 'if-none-match');
  if (known === etag && headerOf(request, 'a-im') !== undefined) {
    const headers = [...commonHeaders(exchange, METADATA_CHARGE.read), 'etag', etag, 'x-ms-item-count', '0'];
    return { status: 304, headers, body: undefined };
  }
  const ownerRid = service.engine.resources.containerOf(path).rid;
  return metadataFeed(exchange, { ownerRid, name: 'PartitionKeyRanges', resources: ranges, isWhole: true }, [
    'etag',
    etag,
  ]);
}

function etagOf(ranges: readonly JsonObject[]): string {
  const text = ranges
    .map(({ id, minInclusive, maxExclusive }) => `${id}:${minInclusive}-${maxExclusive}`)
    .join();
  return `"${murmur3x86Hash32(Buffer.from(text)).toString(16).padStart(8, '0')}"`;
}
