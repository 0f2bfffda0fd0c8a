/** The kinds of request that the management listener tells apart. */
import { withoutAccountPrefix } from '../../api/management/index.ts';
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

/** Data-plane traffic with a signature of its own: it is no management change. */
export function isData(request: HttpRequest): boolean {
  return isBackup(request) || innerPathOf(request).startsWith('/sql/');
}
