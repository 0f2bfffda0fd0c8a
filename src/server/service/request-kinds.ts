/** The kinds of request that the management listener tells apart. */
import { unescape as unescapePath } from 'node:querystring';
import { withoutAccountPrefix } from '../../api/management/index.ts';
import { isQuery } from '../../api/sql/index.ts';
import type { HttpRequest } from '../../runtime/index.ts';

export function pathOf({ target }: HttpRequest): string {
  return target.split('?')[0] ?? '';
}

export function innerPathOf(request: HttpRequest): string {
  return withoutAccountPrefix(pathOf(request));
}

export function isRead({ method }: HttpRequest): boolean {
  return method === 'GET' || method === 'HEAD';
}

export function isBackup(request: HttpRequest): boolean {
  return request.method === 'POST' && innerPathOf(request) === '/backup';
}

/** The NoSQL resources that hold settings or code, and not items. */
const METADATA_TYPE = /^(dbs|colls|sprocs|triggers|udfs|offers)$/i;

/** Whether a request that is no read creates, replaces or deletes such a resource below `/sql/REGION`. */
export function changesMetadata(request: HttpRequest): boolean {
  const [root, , ...link] = innerPathOf(request).split('/').filter(Boolean);
  const isFeed = link.length % 2 === 1;
  if (root !== 'sql' || !METADATA_TYPE.test(unescapePath(link.at(isFeed ? -1 : -2) ?? ''))) return false;
  // Any other POST is a query, or runs a stored procedure.
  return request.method !== 'POST' || (isFeed && !isQuery(request));
}

/** Data-plane traffic with a signature of its own: it is no management change. */
export function isData(request: HttpRequest): boolean {
  return isBackup(request) || innerPathOf(request).startsWith('/sql/');
}
