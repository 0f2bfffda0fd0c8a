/** Point reads, queries, and filters sent as statements. */

import { assert, type Json } from '../../base/index.ts';
import type { HttpResponse } from '../../runtime/index.ts';
import { type ApiContext, type Statement, StatementError, type StatementResult } from '../protocol/index.ts';
import { decodeToken, encodeToken } from './continuation.ts';
import { Entity, type EntityKey, idOf } from './entity.ts';
import { checkKey } from './entity-reader.ts';
import { TableError } from './errors.ts';
import type { Exchange, Meter } from './exchange.ts';
import { parseFilter } from './filter-parser.ts';
import { authorizeEntities } from './grant.ts';
import { entityMembers } from './odata-writer.ts';
import { queryPage } from './query.ts';
import { readTop } from './request.ts';
import { noteIfSlow } from './slow-report.ts';
import { pathOf } from './tables.ts';

const STATEMENT_PAGE_SIZE = 100;

/** Reads the addressed entity, or else queries the table. */
export function readEntities(exchange: Exchange): Promise<HttpResponse> {
  const { table, key } = exchange.request;
  authorizeEntities(exchange.grant, 'r', table, key);
  return key === undefined ? queryEntities(exchange) : readEntity(exchange, key);
}

async function readEntity(
  { context, request, writer, meter }: Exchange,
  key: EntityKey,
): Promise<HttpResponse> {
  checkKey(key.partitionKey, key.rowKey, false);
  const target = { path: pathOf(request.table), partitionKey: [key.partitionKey], id: idOf(key.rowKey) };
  const { body, charge } = await context.engine.items.read(target);
  assert(body !== undefined, 'an unconditional read has a body');
  meter.charge += charge;
  meter.examined = meter.returned = 1;
  const entity = new Entity(body);
  return writer.element(request.table, writer.entity(entity), ['ETag', entity.etag]);
}

async function queryEntities({ context, request, grant, writer, meter }: Exchange): Promise<HttpResponse> {
  const { table, query } = request;
  meter.condition = parseFilter(query.get('$filter') ?? '');
  const { rows, next, charge, examined } = await queryPage(context.engine, {
    table,
    condition: { kind: 'and', terms: [meter.condition, grant.range] },
    top: readTop(request),
    from: keyOfTokens(query.get('NextPartitionKey'), query.get('NextRowKey')),
    render: (entity) => writer.entity(entity),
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

function keyOfTokens(partition?: string | null, row?: string | null): EntityKey | undefined {
  return partition
    ? { partitionKey: decodeToken(partition), rowKey: row ? decodeToken(row) : '' }
    : undefined;
}

/** The statement's text is a `$filter`, and its container the table. */
export async function runFilter(context: ApiContext, statement: Statement): Promise<StatementResult> {
  const meter: Meter = { arrivedMs: context.runtime.monotonicMs(), charge: 0 };
  try {
    const [partition, row] = statement.continuation?.split(' ', 2) ?? [];
    meter.condition = parseFilter(statement.text);
    const { rows, next, charge, examined } = await queryPage(context.engine, {
      table: statement.container,
      condition: meter.condition,
      top: STATEMENT_PAGE_SIZE,
      from: keyOfTokens(partition, row),
      render: (entity) => `{${entityMembers(entity, 'none')}}`,
    });
    Object.assign(meter, { charge, examined, returned: rows.length });
    const continuation = next && `${encodeToken(next.partitionKey)} ${encodeToken(next.rowKey)}`;
    return { rows: rows.map((text) => JSON.parse(text) as Json), charge, continuation };
  } catch (error) {
    throw error instanceof TableError ? new StatementError(error.message, error.position) : error;
  } finally {
    const request = { method: 'GET', resource: 'entities', table: statement.container } as const;
    noteIfSlow(context, request, meter, meter.returned === undefined);
  }
}
