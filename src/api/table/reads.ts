/** Point reads and queries. */

import { assert } from '../../base/index.ts';
import { etagWithin } from '../../resource/index.ts';
import type { HttpResponse } from '../../runtime/index.ts';
import { decodeToken, encodeToken } from './continuation.ts';
import { type EntityKey, entityEtag, idOf } from './entity.ts';
import { checkKey } from './entity-reader.ts';
import type { Exchange } from './exchange.ts';
import { parseFilter } from './filter-parser.ts';
import { authorizeEntities } from './grant.ts';
import { queryPage } from './query.ts';
import { readTop } from './request.ts';
import { pathOf } from './tables.ts';

/** Reads the addressed entity, or else queries the table. */
export function readEntities(exchange: Exchange): Promise<HttpResponse> {
  const { table, key } = exchange.request;
  authorizeEntities(exchange.grant, key === undefined ? 'query' : 'read', table, key);
  return key === undefined ? queryEntities(exchange) : readEntity(exchange, key);
}

async function readEntity(
  { context, request, writer, meter }: Exchange,
  key: EntityKey,
): Promise<HttpResponse> {
  checkKey(key.partitionKey, key.rowKey);
  const target = { path: pathOf(request.table), partitionKey: [key.partitionKey], id: idOf(key.rowKey) };
  const { body, etag, charge } = await context.engine.items.read(target);
  assert(body !== undefined && etag !== undefined, 'an unconditional read has a body');
  meter.charge += charge;
  meter.examined = meter.returned = 1;
  return writer.element(request.table, writer.stored(body, key), [
    'ETag',
    entityEtag(etagWithin(body) ?? etag),
  ]);
}

async function queryEntities({ context, request, grant, writer, meter }: Exchange): Promise<HttpResponse> {
  const { table, query } = request;
  meter.condition = parseFilter(query.get('$filter') ?? '');
  const { rows, next, charge, examined } = await queryPage(context, {
    table,
    condition: { kind: 'and', terms: [meter.condition, grant.range] },
    top: readTop(request),
    from: keyOfTokens(query.get('NextPartitionKey'), query.get('NextRowKey')),
    render: (item, key) => writer.stored(item, key),
  });
  meter.charge += charge;
  meter.examined = examined;
  meter.returned = rows.length;
  const headers: string[] = [];
  if (next !== undefined) {
    headers.push('x-ms-continuation-NextPartitionKey', encodeToken(next.partitionKey));
    headers.push('x-ms-continuation-NextRowKey', encodeToken(next.rowKey));
  }
  return writer.feed(table, rows, headers);
}

export function keyOfTokens(partition?: string | null, row?: string | null): EntityKey | undefined {
  return partition
    ? { partitionKey: decodeToken(partition), rowKey: row ? decodeToken(row) : '' }
    : undefined;
}
