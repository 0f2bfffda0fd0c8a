import { unescape as decoded } from 'node:querystring';
import { type EndedRequest, unservedRequest } from '../../../monitor/index.ts';
import type { HttpRequest } from '../../../runtime/index.ts';
import { isQuery, isQueryPlan } from './query-request.ts';

const ITEM_PATH = /\/dbs\/[^/]+\/colls\/[^/]+\/(docs|conflicts|operations)([/?]|$)/;
const PLACE = /\/dbs\/([^/]+)\/colls\/([^/]+)/;
const PROCEDURE_PATH = /\/dbs\/[^/]+\/colls\/[^/]+\/sprocs\/[^/?]/;

/** Whether a request can change nothing, neither an item nor metadata. The request need not be valid. */
export function isReadOnly(request: HttpRequest): boolean {
  return ['GET', 'HEAD', 'OPTIONS'].includes(request.method) || isQuery(request) || isQueryPlan(request);
}

/** Describes a request on items that no API has read; undefined for metadata. It need not be valid. */
export function unservedSql(request: HttpRequest): EndedRequest | undefined {
  const { method, target } = request;
  const isProcedure = method === 'POST' && PROCEDURE_PATH.test(target);
  if (!isProcedure && (method === 'OPTIONS' || !ITEM_PATH.test(target) || isQueryPlan(request)))
    return undefined;
  const isRead = !isProcedure && (method === 'GET' || method === 'HEAD' || isQuery(request));
  const [, database = '', container = ''] = PLACE.exec(target) ?? [];
  return unservedRequest(isRead ? 'read' : 'write', decoded(database), decoded(container));
}
