/** What the resource provider shares with the server, which loads the provider only on demand. */
import type { Json } from '../../base/index.ts';
import type { HttpRequest, HttpResponse } from '../../runtime/index.ts';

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

/** Forbids caching, since the body may hold keys. */
export function jsonResponse(body: Json, status = 200, more: readonly string[] = []): HttpResponse {
  const headers = ['content-type', 'application/json', 'cache-control', 'no-store', ...more];
  return { status, headers, body: JSON.stringify(body) };
}
