/** `POST /$batch`: one entity-group transaction, or one read. */

import { WorkBudget } from '../../base/index.ts';
import { CooperativeScheduler, type HttpResponse } from '../../runtime/index.ts';
import { refusesStrictly } from '../protocol/index.ts';
import { commitWrites } from './commit.ts';
import { errorResponse, hasCode, TableError } from './errors.ts';
import type { Exchange } from './exchange.ts';
import {
  boundaryOf,
  embedResponse,
  type Part,
  readEmbeddedRequest,
  readParts,
  writeParts,
} from './multipart.ts';
import { ODataWriter } from './odata-writer.ts';
import { readEntities } from './reads.ts';
import { header, readRequest, type TableRequest } from './request.ts';
import { readWrite, type Write, writeResponse } from './writes.ts';

const OPERATIONS_MAX = 100;
/** The work of reading one byte of an operation. */
const BYTE_WORK = 8;
const STRICT_BYTES_MAX = 2 << 20;

export async function runBatch(exchange: Exchange): Promise<HttpResponse> {
  const { http } = exchange.request;
  if (
    http.body.length > STRICT_BYTES_MAX &&
    refusesStrictly(exchange.context, 'table', 'A transaction of over 2 MiB')
  )
    throw new TableError('RequestBodyTooLarge', 'A transaction has at most 2 MiB.');
  const [part, another] = partsOf(exchange);
  if (part === undefined || another !== undefined)
    throw new TableError('InvalidInput', 'A batch holds one changeset or one read.');
  const boundary = boundaryOf(part.headers['content-type']);
  let content: string;
  if (boundary === undefined) content = await runRead(operationOf(exchange, part));
  else {
    const responses = await runChangeset(exchange, readParts(part.content, boundary, OPERATIONS_MAX));
    const changeset = writeParts(`changesetresponse_${exchange.requestId}`, responses);
    content = `Content-Type: ${changeset.type}\r\n\r\n${changeset.body}`;
  }
  const { type, body } = writeParts(`batchresponse_${exchange.requestId}`, [content]);
  return { status: 202, headers: ['Content-Type', type], body: `${body}\r\n` };
}

function partsOf({ request: { http } }: Exchange): Part[] {
  return readParts(http.body.toString('latin1'), boundaryOf(header(http, 'content-type')), 1);
}

/** The first operation, which names the table and the partition of all. */
export function firstRequestOf(exchange: Exchange): TableRequest | undefined {
  const [part] = partsOf(exchange);
  const boundary = boundaryOf(part?.headers['content-type']);
  const [first] =
    part === undefined || boundary === undefined ? [part] : readParts(part.content, boundary, 0);
  return first && operationOf(exchange, first).request;
}

function operationOf(batch: Exchange, part: Part): Exchange {
  const request = readRequest(readEmbeddedRequest(part, batch.request.http.secure));
  return {
    ...batch,
    request,
    writer: new ODataWriter(request, batch.request, batch.context.engine.account.id),
  };
}

async function runRead(exchange: Exchange): Promise<string> {
  const { method, resource } = exchange.request;
  if (method !== 'GET' || (resource !== 'entity' && resource !== 'entities'))
    throw new TableError('InvalidInput', 'Outside a changeset, a batch can only read entities.');
  try {
    return embedResponse(await readEntities(exchange), 1);
  } catch (error) {
    return failedPart(exchange, error, 0);
  }
}

async function runChangeset(exchange: Exchange, parts: readonly Part[]): Promise<string[]> {
  let index = 0;
  try {
    if (parts.length === 0 || parts.length > OPERATIONS_MAX)
      throw new TableError('InvalidInput', `A transaction has 1 to ${OPERATIONS_MAX} operations.`);
    const writes: Write[] = [];
    const budget = new WorkBudget(new CooperativeScheduler(exchange.context.runtime));
    for (const part of parts) {
      index = writes.length;
      const write = readWrite(operationOf(exchange, part));
      for (const earlier of writes) checkSameGroup(earlier, write);
      writes.push(write);
      budget.add(BYTE_WORK * part.content.length);
      if (budget.isDue) await budget.turn();
    }
    index = 0;
    const { table } = (writes[0] as Write).exchange.request;
    exchange.meter.table = table;
    const commit = { table, writes, isTransaction: true };
    const { charge, stored } = await commitWrites(exchange, commit, (at) => {
      index = at;
    });
    exchange.meter.charge += charge;
    return writes.map((write, at) => embedResponse(writeResponse(write, stored[at]), at + 1));
  } catch (error) {
    return [failedPart(exchange, error, index)];
  }
}

function checkSameGroup(earlier: Write, { key, exchange }: Write): void {
  if (
    earlier.key.partitionKey !== key.partitionKey ||
    earlier.exchange.request.table !== exchange.request.table
  )
    throw new TableError('CommandsInBatchActOnDifferentPartitions');
  if (earlier.key.rowKey === key.rowKey) throw new TableError('InvalidDuplicateRow');
}

/** Rethrows transient errors: clients retry only by the status of the whole batch. */
function failedPart({ requestId, meter }: Exchange, error: unknown, index: number): string {
  const isPermanent =
    error instanceof TableError ||
    hasCode(error, 'NotFound', 'OwnerNotFound', 'BadRequest', 'Conflict', 'RequestEntityTooLarge');
  if (!isPermanent) throw error;
  const response = errorResponse(error, requestId, `${index}:`);
  meter.failedStatus = response.status;
  return embedResponse(response, index + 1);
}
