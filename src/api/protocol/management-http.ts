/**
 * HTTP helpers of the server and the resource provider. They are here because the server loads the provider
 * only on demand.
 */
import type { Json } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type ClientSource, type HttpRequest, type HttpResponse, isLoopback } from '../../runtime/index.ts';
import { type AccessControl, firewallMessage } from './access.ts';

const PROXY_HEADER = /^(forwarded|via|x-real-ip|x-forwarded-.*)$/;

/** The response header by which the management API tells its listener that the caller has signed in. */
export const SIGNED_IN_HEADER = 'x-orrery-signed-in';

/** The server's one subscription, and the resource group of its default account. */
export const SUBSCRIPTION_ID = '00000000-0000-0000-0000-000000000000';
export const DEFAULT_GROUP = 'orrery';

export function groupId(group: string): string {
  return `/subscriptions/${SUBSCRIPTION_ID}/resourceGroups/${group}`;
}

export function accountResourceId(name: string, group = DEFAULT_GROUP): string {
  return `${groupId(group)}/providers/Microsoft.DocumentDB/databaseAccounts/${name}`;
}

/** The listener's root as the caller reached it. */
export function urlOf({ secure, headers: { host = '' } }: HttpRequest): URL {
  const scheme = secure ? 'https://' : 'http://';
  return new URL('/', scheme + (URL.canParse(scheme + host) ? host : 'localhost'));
}

/** Whether a proxy sent the request. By default nginx adds no header, but asks to close under HTTP/1.0. */
export function isForwarded({ headers, isHttp10 }: ClientSource): boolean {
  if (isHttp10 && headers.connection === 'close') return true;
  return Object.keys(headers).some((name) => PROXY_HEADER.test(name));
}

/** A reverse proxy on this machine connects from loopback too, on behalf of any client. */
export function isDirectFromLoopback(request: ClientSource): boolean {
  return isLoopback(request.peer ?? '') && !isForwarded(request);
}

/** Applies the IP rules to a request for data on the management listener. @throws DatabaseError */
export function demandAdmitted(
  access: Pick<AccessControl, 'security' | 'admits'>,
  request: HttpRequest,
): void {
  if (!access.admits(request.peer)) throw new DatabaseError('Forbidden', firewallMessage(request.peer));
  if (!access.security.isPublic && isForwarded(request))
    throw new DatabaseError(
      'Forbidden',
      'Public network access is disabled, and the request came through a proxy.',
    );
}

/** Forbids caching, since the body may hold keys. */
export function jsonResponse(body: Json, status = 200, more: readonly string[] = []): HttpResponse {
  const headers = ['content-type', 'application/json', 'cache-control', 'no-store', ...more];
  return { status, headers, body: JSON.stringify(body) };
}
