/** `POST /_statements/{api}`: runs a statement in the language of another API, and returns JSON rows. */
import {
  beforeCopying,
  isJsonObject,
  type Json,
  type JsonObject,
  stringifyWithLongs,
} from '../../../base/index.ts';
import type { ContainerPath } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import {
  type Statement,
  StatementError,
  StatementWriteError,
  snapshotNamed,
  type Transfer,
} from '../../protocol/index.ts';
import type { Exchange } from '../http/exchange.ts';
import { methodNotAllowed } from '../http/method.ts';
import { objectBody } from '../http/request-headers.ts';
import { commonHeaders } from '../http/response.ts';
import { writeCopiedItems } from './copied-items.ts';
import { tooLarge, USUAL_BYTES_MAX, unpackedBody } from './statement-body.ts';
import { beginRead, endRead, readTransactions } from './whole-reads.ts';

const ACTIONS = ['describe', 'create', 'read', 'write'] as const;
const ROWS_MAX = 1000;
const WHOLE_READ_ROUTES = new Map([
  ['begin-read', beginRead],
  ['end-read', endRead],
  ['transactions', readTransactions],
]);

export async function handleStatement(exchange: Exchange): Promise<HttpResponse> {
  const { request, route, isReadOnly = false } = exchange;
  const run = exchange.service.runStatement;
  if (run === undefined) throw new DatabaseError('NotFound', 'This endpoint runs no statements.');
  if (request.method !== 'POST') throw methodNotAllowed(request);
  if (route.id === 'indexes') return listIndexes(exchange);
  const serve = WHOLE_READ_ROUTES.get(route.id);
  if (serve !== undefined)
    return replyWith(exchange, await serve(exchange.service, namedContainer(exchange), objectBody(request)));
  try {
    const bytes = unpackedBody(request, isReadOnly);
    const statement = readStatement(route.id, bytes, isReadOnly);
    exchange.statement = statement;
    const { action, rows } = statement.transfer ?? {};
    if (bytes.length > USUAL_BYTES_MAX && (action !== 'write' || rows?.length !== 1)) throw tooLarge();
    beforeCopying(bytes.length);
    const running =
      route.id === 'nosql' ? writeCopiedItems(exchange.service, statement) : run(route.id, statement);
    const result = await running.catch((error: unknown) => {
      // An API's decoder trusts its own layout, but here the client supplies the item.
      const isExpected = error instanceof StatementError || error instanceof DatabaseError;
      if (isExpected || !statement.isStored) throw error;
      throw new StatementError("The item is not in this API's stored form.");
    });
    for (const row of result.rows) if (typeof row === 'string') beforeCopying(row.length);
    const body = stringifyWithLongs(result);
    beforeCopying(body.length);
    return { status: 200, headers: commonHeaders(exchange, result.charge), body };
  } catch (error) {
    if (!(error instanceof StatementError)) throw error;
    // Gremlin answers a read-only key with 403.
    if (isReadOnly && error.cause instanceof DatabaseError) throw error.cause;
    const { message, position } = error;
    const writes = error instanceof StatementWriteError || undefined;
    const body = JSON.stringify({ code: 'BadRequest', message, position, writes });
    return { status: 400, headers: commonHeaders(exchange, 0), body };
  }
}

function namedContainer({ request }: Exchange): ContainerPath {
  const { database, container } = objectBody(request);
  if (typeof database === 'string' && typeof container === 'string') return { database, container };
  throw new DatabaseError('BadRequest', "The body's 'database' and 'container' must be strings.");
}

function replyWith(exchange: Exchange, answer: object): HttpResponse {
  const body = { charge: 0, ...answer };
  return { status: 200, headers: commonHeaders(exchange, body.charge), body: JSON.stringify(body) };
}

async function listIndexes(exchange: Exchange): Promise<HttpResponse> {
  const { resources } = exchange.service.engine;
  const path = namedContainer(exchange);
  if (resources.containerOf(path).definition.model?.api === 'mongo')
    throw new DatabaseError('BadRequest', 'For a MongoDB collection, use collStats and $indexStats.');
  return replyWith(exchange, { rows: await resources.indexFigures(path) });
}

function readStatement(api: string, bytes: Buffer, isKeyReadOnly: boolean): Statement {
  let body: Json;
  try {
    body = JSON.parse(bytes.toString()) as Json;
  } catch {
    throw new StatementError('The body is not valid JSON.');
  }
  const field = (name: string, fallback?: string): string => {
    const value = (isJsonObject(body) ? body[name] : undefined) ?? fallback;
    if (typeof value !== 'string') throw new StatementError(`The body's '${name}' must be a string.`);
    return value;
  };
  const flag = (name: string): boolean => {
    const value = (isJsonObject(body) ? body[name] : undefined) ?? false;
    if (typeof value !== 'boolean') throw new StatementError(`The body's '${name}' must be true or false.`);
    return value;
  };
  const place = {
    isReadOnly: flag('readOnly') || isKeyReadOnly,
    database: field('database', ''),
    container: field('container', ''),
    continuation: field('continuation', '') || undefined,
  };
  if (isJsonObject(body) && body.items !== undefined) {
    const transfer = readTransfer(api, body, flag);
    const isInSnapshot = transfer.action === 'read' && body.snapshot !== undefined;
    const transaction = isInSnapshot ? snapshotNamed(field('snapshot')) : undefined;
    return { ...place, text: field('text', ''), transfer, transaction };
  }
  const isTyped = flag('typed');
  const write = field('write', '') || undefined;
  const bindings = field('bindings', '') || undefined;
  if (bindings !== undefined && api !== 'gremlin')
    throw new StatementError("Only Gremlin statements take 'bindings'.");
  if (write !== undefined && api !== 'table') throw new StatementError("Only Table statements take 'write'.");
  const isStored = flag('stored');
  if (isStored && write !== undefined)
    throw new StatementError("A statement takes 'stored' or 'write', not both.");
  if (isStored && !isStoredItem(field('text')))
    throw new StatementError("With 'stored', the text must be an item with its 'id' and '_etag'.");
  return { ...place, isStored, isTyped, isLenient: flag('lenient'), bindings, write, text: field('text') };
}

function readTransfer(api: string, body: JsonObject, flag: (name: string) => boolean): Transfer {
  const { items, rows = [], definition = {} } = body;
  const action = ACTIONS.find((one) => one === items);
  if (action === undefined) throw new StatementError(`The body's 'items' must be ${ACTIONS.join(', ')}.`);
  if (!Array.isArray(rows) || rows.length > ROWS_MAX || !rows.every((row) => typeof row === 'string'))
    throw new StatementError(`The body's 'rows' must be at most ${ROWS_MAX} strings.`);
  if (!isJsonObject(definition)) throw new StatementError("The body's 'definition' must be an object.");
  const asCells = flag('cells');
  if (asCells && api !== 'cassandra') throw new StatementError("Only Cassandra rows have 'cells'.");
  return { action, rows, definition, asCells, keepsExisting: flag('keepExisting'), isStored: flag('stored') };
}

function isStoredItem(text: string): boolean {
  try {
    const item = JSON.parse(text) as Json;
    return isJsonObject(item) && typeof item.id === 'string' && typeof item._etag === 'string';
  } catch {
    return false;
  }
}
