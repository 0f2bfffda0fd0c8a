import { finishInTurns, isJsonObject, type Json, parseWithLongs } from '../../../base/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { CooperativeScheduler, type HttpRequest, type Runtime } from '../../../runtime/index.ts';
import { parseSteps, type QuerySpec, textSteps } from '../../../sql/index.ts';
import { headerOf, isSet } from './request-headers.ts';

const SQL_CONTENT = 'application/sql';
/** A body up to this size is parsed without yielding, in a fraction of a millisecond. */
const BODY_AT_ONCE = 65_536;

export function isQuery(request: HttpRequest): boolean {
  if (request.method !== 'POST') return false;
  if (isSet(request, 'x-ms-documentdb-isquery')) return true;
  const type = headerOf(request, 'content-type')?.toLowerCase();
  return type !== undefined && (type.startsWith('application/query+json') || type.startsWith(SQL_CONTENT));
}

export function isQueryPlan(request: HttpRequest): boolean {
  return request.method === 'POST' && isSet(request, 'x-ms-cosmos-is-query-plan-request');
}

/** The query in a request's body. @throws DatabaseError `BadRequest` if the body is malformed. */
export function querySpecOf(request: HttpRequest): QuerySpec {
  const text = request.body.toString();
  if (isPlainText(request)) return { query: text, parameters: [] };
  let body: Json;
  try {
    body = parseWithLongs(text);
  } catch (cause) {
    throw notWellFormed(cause);
  }
  return specOf(body);
}

/**
 * Like `querySpecOf`, but yields while it parses a large JSON body; undefined for any other body. Rejects
 * with the errors that `querySpecOf` throws.
 */
export function longQuerySpecOf(
  request: HttpRequest,
  runtime: Pick<Runtime, 'soon' | 'monotonicMs'>,
): Promise<QuerySpec> | undefined {
  if (request.body.length <= BODY_AT_ONCE || isPlainText(request)) return undefined;
  return readInTurns(request.body, new CooperativeScheduler(runtime).begin());
}

async function readInTurns(bytes: Uint8Array, turn: () => Promise<void>): Promise<QuerySpec> {
  const text = await finishInTurns(textSteps(bytes), turn);
  let body: Json;
  try {
    body = await finishInTurns(parseSteps(text), turn);
  } catch (cause) {
    throw notWellFormed(cause);
  }
  return specOf(body);
}

function isPlainText(request: HttpRequest): boolean {
  return headerOf(request, 'content-type')?.toLowerCase().startsWith(SQL_CONTENT) === true;
}

function notWellFormed(cause: unknown): DatabaseError {
  return new DatabaseError(
    'BadRequest',
    `The query specification is not well-formed JSON. ${String(cause)}`,
    { cause },
  );
}

function specOf(body: Json): QuerySpec {
  if (typeof body === 'string') return { query: body, parameters: [] };
  if (!isJsonObject(body) || typeof body.query !== 'string') {
    throw new DatabaseError('BadRequest', "The query specification must be an object with a 'query' text.");
  }
  const given = body.parameters ?? [];
  if (!Array.isArray(given))
    throw new DatabaseError('BadRequest', "The query's 'parameters' must be an array.");
  const spec = { query: body.query, parameters: given.flatMap(parameterOf) };
  const { resumeFilter = null } = body;
  return resumeFilter === null ? spec : { ...spec, resumeFilter: resumeFilterOf(resumeFilter) };
}

function resumeFilterOf(filter: Json): NonNullable<QuerySpec['resumeFilter']> {
  const { value, rid = null, exclude = false } = isJsonObject(filter) ? filter : {};
  if (!Array.isArray(value) || typeof exclude !== 'boolean' || (rid !== null && typeof rid !== 'string')) {
    const message = "'resumeFilter' takes an array 'value', a boolean 'exclude' and a string 'rid'.";
    throw new DatabaseError('BadRequest', message);
  }
  return { values: value.map(resumeValueOf), exclude, ...(rid !== null && { rid }) };
}

/** `[]` is undefined. An array or object comes as its type and a hash; all of one type sort as equal. */
function resumeValueOf(value: Json): { item?: Json } {
  if (typeof value !== 'object' || value === null) return { item: value };
  if (Array.isArray(value) && value.length === 0) return {};
  const type = isJsonObject(value) ? value.type : undefined;
  if (type === 'array' || type === 'object') return { item: type === 'array' ? [] : {} };
  throw new DatabaseError(
    'BadRequest',
    "A value of 'resumeFilter' must be a scalar, [] or an object with a 'type'.",
  );
}

/** Omits a parameter without a value: JSON has no undefined, and that is what expressions then see. */
function parameterOf(parameter: Json): QuerySpec['parameters'] {
  const name = isJsonObject(parameter) ? parameter.name : undefined;
  if (!isJsonObject(parameter) || typeof name !== 'string' || !name.startsWith('@')) {
    throw new DatabaseError(
      'BadRequest',
      "Each query parameter must be an object with a 'name' that starts with '@'.",
    );
  }
  const { value } = parameter;
  return value === undefined ? [] : [{ name, value }];
}
