/** The kinds of request that the management listener tells apart. */
import type { HttpRequest } from '../../runtime/index.ts';

const ACCOUNT_PREFIX = /^\/subscriptions(\/[^/]+){5}\/databaseAccounts\/[^/]+\/management(?=\/)/;

export function pathOf({ target }: HttpRequest): string {
  return target.split('?')[0] ?? '';
}

/** The path within the management API of the default account or a tenant. */
export function innerPathOf(request: HttpRequest): string {
  return pathOf(request).replace(ACCOUNT_PREFIX, '');
}

export function isRead({ method }: HttpRequest): boolean {
  return method === 'GET' || method === 'HEAD';
}

export function isBackup(request: HttpRequest): boolean {
  return request.method === 'POST' && innerPathOf(request) === '/backup';
}

/** Data-plane traffic with a signature of its own: it is no management change. */
export function isData(request: HttpRequest): boolean {
  return isBackup(request) || innerPathOf(request).startsWith('/sql/');
}
