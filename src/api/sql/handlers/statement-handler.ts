/** `POST /_statements/{api}`: runs a statement in the language of another API, and returns JSON rows. */
import { isJsonObject, type Json, stringifyWithLongs } from '../../../base/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import { type Statement, StatementError } from '../../protocol/index.ts';
import type { Exchange } from '../http/exchange.ts';
import { methodNotAllowed } from '../http/method.ts';
import { commonHeaders } from '../http/response.ts';

export async function handleStatement(exchange: Exchange): Promise<HttpResponse> {
  const { request, route, isReadOnly = false } = exchange;
  const run = exchange.service.runStatement;
  if (run === undefined) throw new DatabaseError('NotFound', 'This endpoint runs no statements.');
  if (request.method !== 'POST') throw methodNotAllowed(request);
  try {
    const result = await run(route.id, { ...readStatement(request.body), isReadOnly });
    return { status: 200, headers: commonHeaders(exchange, result.charge), body: stringifyWithLongs(result) };
  } catch (error) {
    if (!(error instanceof StatementError)) throw error;
    const body = JSON.stringify({ code: 'BadRequest', message: error.message, position: error.position });
    return { status: 400, headers: commonHeaders(exchange, 0), body };
  }
}

function readStatement(bytes: Buffer): Statement {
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
  return {
    text: field('text'),
    database: field('database', ''),
    container: field('container', ''),
    continuation: field('continuation', '') || undefined,
  };
}
