import { type DescribedResponse, isOwnLimit } from '../../monitor/index.ts';
import type { HttpRequest, HttpResponse } from '../../runtime/index.ts';
import { droppedResponse } from '../../runtime/index.ts';
import { type ApiContext, type HttpApi, withCors } from '../protocol/index.ts';
import { authenticate } from './authentication.ts';
import { runBatch } from './batch.ts';
import { type Commit, serveForwarded, writeEntity } from './commit.ts';
import { errorResponse, isExpected, TableError } from './errors.ts';
import type { Exchange, Meter } from './exchange.ts';
import { ODataWriter } from './odata-writer.ts';
import { readEntities } from './reads.ts';
import { header, readRequest } from './request.ts';
import { faultTargetOf } from './request-subject.ts';
import { endedRequest, noteIfSlow } from './slow-report.ts';
import { runStatement } from './statement.ts';
import { createTable, deleteTable, listTables, readTable } from './tables.ts';

const SERVICE_VERSION = '2019-02-02';
const PRINTABLE_ID = /^[ -~]{1,1024}$/;

/** The Table API of one region. It keeps no state between requests. */
export function createTableApi(context: ApiContext): HttpApi {
  return {
    handle: withCors((http) => handle(context, http), context.origins ?? []),
    runStatement: (statement) => runStatement(context, statement),
    serveForwarded: (message) => serveForwarded(context, message as Commit),
    answerNode: async (message) => (await serveForwarded(context, message as Commit)).answer,
    close: () => undefined,
  };
}

async function handle(context: ApiContext, http: HttpRequest): Promise<DescribedResponse> {
  const requestId = context.runtime.uuid();
  const meter: Meter = { arrivedMs: context.runtime.monotonicMs(), charge: 0 };
  let exchange: Exchange | undefined;
  let response: HttpResponse;
  let isReplyLost = false;
  try {
    const request = readRequest(http);
    const authenticated = authenticate(context, request);
    const grant = authenticated instanceof Promise ? await authenticated : authenticated;
    if (request.resource === 'service')
      throw new TableError(
        'NotImplemented',
        'Service properties, statistics and table ACLs are not supported.',
      );
    const writer = new ODataWriter(request, request, context.engine.account.id);
    exchange = { context, request, requestId, grant, writer, meter };
    const target = context.faults?.isActive ? faultTargetOf(exchange) : undefined;
    if (target !== undefined) {
      if (request.resource === 'batch') meter.table = target.containers[0]?.container ?? '';
      const loseReply = (): void => {
        isReplyLost = true;
      };
      await context.faults?.strike(context, { ...target, loseReply });
    }
    response = await dispatch(exchange);
  } catch (error) {
    if (!isExpected(error)) context.onFault(error);
    response = errorResponse(error, requestId);
    meter.failedStatus = response.status;
    meter.failure = error;
  }
  if (exchange !== undefined) noteIfSlow(context, exchange.request, meter, response.status >= 400);
  const status = isReplyLost ? 503 : (meter.failedStatus ?? response.status);
  const ended =
    exchange && endedRequest(exchange.request, meter, { status, isOwnLimit: isOwnLimit(meter.failure) });
  if (isReplyLost) return { ...droppedResponse(http), ended };
  const headers = [...response.headers, 'x-ms-request-id', requestId, 'x-ms-version', SERVICE_VERSION];
  headers.push('x-ms-request-charge', String(Math.round(meter.charge * 100) / 100));
  const clientId = header(http, 'x-ms-client-request-id') ?? '';
  if (PRINTABLE_ID.test(clientId)) headers.push('x-ms-client-request-id', clientId);
  return { status: response.status, headers, body: response.body, ended };
}

function dispatch(exchange: Exchange): HttpResponse | Promise<HttpResponse> {
  const { method, resource } = exchange.request;
  if (resource === 'entity' || resource === 'entities')
    return method === 'GET' ? readEntities(exchange) : writeEntity(exchange);
  switch (`${method} ${resource}`) {
    case 'POST batch':
      return runBatch(exchange);
    case 'GET tables':
      return listTables(exchange);
    case 'POST tables':
      return createTable(exchange);
    case 'GET table':
      return readTable(exchange);
    case 'DELETE table':
      return deleteTable(exchange);
    default:
      throw new TableError('UnsupportedHttpVerb');
  }
}
