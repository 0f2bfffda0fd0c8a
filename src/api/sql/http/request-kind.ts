import type { HttpRequest } from '../../../runtime/index.ts';
import { isQuery, isQueryPlan } from './query-request.ts';

const ITEM_PATH = /\/dbs\/[^/]+\/colls\/[^/]+\/(docs|conflicts|operations)([/?]|$)/;
const PROCEDURE_PATH = /\/dbs\/[^/]+\/colls\/[^/]+\/sprocs\/[^/?]/;

/** Whether a request can change nothing, neither an item nor metadata. The request need not be valid. */
export function isReadOnly(request: HttpRequest): boolean {
  return ['GET', 'HEAD', 'OPTIONS'].includes(request.method) || isQuery(request) || isQueryPlan(request);
}

/** Whether a request reads or writes items; undefined for metadata. The request need not be valid. */
export function sqlRequestKind(request: HttpRequest): 'read' | 'write' | undefined {
  const { method, target } = request;
  if (method === 'POST' && PROCEDURE_PATH.test(target)) return 'write';
  if (method === 'OPTIONS' || !ITEM_PATH.test(target) || isQueryPlan(request)) return undefined;
  return method === 'GET' || method === 'HEAD' || isQuery(request) ? 'read' : 'write';
}
