/** What an HTTP request, or one operation of a batch, addresses. */
import { isUtf8 } from 'node:buffer';
import { isJsonObject, type Json, type JsonObject } from '../../base/index.ts';
import type { HttpRequest } from '../../runtime/index.ts';
import type { EntityKey } from './entity.ts';
import { TableError } from './errors.ts';

export interface TableRequest {
  readonly http: HttpRequest;
  /** The effective method: all three spellings of a merge are `MERGE`. */
  readonly method: string;
  /** Percent-encoded, as the client signed it. */
  readonly path: string;
  readonly query: URLSearchParams;
  /** The account in a path-style URL. */
  readonly account: string | undefined;
  readonly resource: 'service' | 'batch' | 'tables' | 'table' | 'entities' | 'entity';
  /** Empty unless the resource is a table, its entities or an entity. */
  readonly table: string;
  readonly key?: EntityKey;
}

const TARGET = /^(?:https?:\/\/[^/]*)?((?:\/([\w-]+)(?=\/))?\/+([^?]*))(?:\?(.*))?$/s;
const KEYS = /^\((PartitionKey|RowKey)='((?:[^']|'')*)', ?(PartitionKey|RowKey)='((?:[^']|'')*)'\)$/;
const PATH_LENGTH_MAX = 16_384;
const NO_QUERY = new URLSearchParams();

export function header(http: HttpRequest, name: string): string | undefined {
  return http.headers[name]?.toString();
}

export function readRequest(http: HttpRequest): TableRequest {
  const [, path, account, rest = '', search] = TARGET.exec(http.target) ?? [];
  if (path === undefined || path.length > PATH_LENGTH_MAX) throw new TableError('InvalidUri');
  const query = search === undefined ? NO_QUERY : new URLSearchParams(search);
  const verb = (http.method === 'POST' && header(http, 'x-http-method')) || http.method;
  const method = verb === 'PATCH' ? 'MERGE' : verb;
  if (query.has('comp')) return { http, method, path, query, account, resource: 'service', table: '' };
  return { http, method, path, query, account, ...readResource(decode(rest)) };
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw new TableError('InvalidUri', 'The path is not valid percent encoding.');
  }
}

function readResource(text: string): Pick<TableRequest, 'resource' | 'table' | 'key'> {
  if (text === '$batch') return { resource: 'batch', table: '' };
  if (/^tables(\(\))?$/i.test(text)) return { resource: 'tables', table: '' };
  const named = /^tables\('(.*)'\)$/is.exec(text)?.[1];
  if (named !== undefined) return { resource: 'table', table: named };
  // A table's name may have parentheses of its own.
  const start = text.search(/\((?:PartitionKey=|RowKey=|\)$)/);
  const [table, selector] = start < 0 ? [text, '()'] : [text.slice(0, start), text.slice(start)];
  if (table === '' || table.includes('/')) throw new TableError('InvalidUri');
  if (selector === '()') return { resource: 'entities', table };
  const [, firstName, first = '', secondName, second = ''] = KEYS.exec(selector) ?? [];
  if (firstName === secondName)
    throw new TableError('InvalidInput', "Address an entity as (PartitionKey='p',RowKey='r').");
  const [partition, row] = firstName === 'PartitionKey' ? [first, second] : [second, first];
  const key = { partitionKey: partition.replaceAll("''", "'"), rowKey: row.replaceAll("''", "'") };
  return { resource: 'entity', table, key };
}

/** Requiring the JSON media type also makes a browser send a preflight before a cross-origin write. */
export function readJsonBody(http: HttpRequest): JsonObject {
  if (!/^application\/json/i.test(header(http, 'content-type') ?? ''))
    throw new TableError('AtomFormatNotSupported');
  let json: Json;
  try {
    json = JSON.parse(http.body.toString()) as Json;
  } catch {
    throw new TableError('InvalidInput', 'The body is not valid JSON.');
  }
  if (isJsonObject(json) && isUtf8(http.body)) return json;
  throw new TableError('InvalidInput', 'The body must be a JSON object in UTF-8.');
}

const OPTIONS = new Set(['$filter', '$select', '$top', '$format']);
const PAGE_SIZE_DEFAULT = 1000;

/** The page size. Also refuses the OData options that the Table API does not have. */
export function readTop({ query }: TableRequest): number {
  for (const name of query.keys()) {
    if (name.startsWith('$') && !OPTIONS.has(name))
      throw new TableError('InvalidInput', `The query option ${name} is not supported.`);
  }
  const top = query.get('$top');
  if (top === null) return PAGE_SIZE_DEFAULT;
  if (/^[1-9]\d{0,9}$/.test(top)) return Number(top);
  throw new TableError('InvalidQueryParameterValue', '$top must be a positive integer.');
}
