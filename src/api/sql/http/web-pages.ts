import { DatabaseError } from '../../../errors/index.ts';
import type { HttpRequest } from '../../../runtime/index.ts';

/** An address, or a name that nobody can register: one without a dot, or below a reserved one. */
const PRIVATE_HOST = /^([\d.]+|\[[\da-f:]+\]|[^.:]+|[^:]+\.(localhost|local|internal|test))(:\d+)?$/i;

/**
 * Guards against DNS rebinding. The owner of a public name can point it at this machine once their page has
 * loaded. The browser then treats the server as the page's own site, and the well-known key protects nothing.
 * Other clients may use any name. So may TLS requests, since the certificate has no attacker's name.
 */
export function isReboundPage({ headers, secure }: HttpRequest): boolean {
  return isOfBrowser(headers) && !secure && !PRIVATE_HOST.test(String(headers.host));
}

/** @throws DatabaseError `Forbidden` for a browser that used a public name without TLS. */
export function refuseReboundPage(request: HttpRequest): void {
  if (!isReboundPage(request)) return;
  throw new DatabaseError(
    'Forbidden',
    `Web pages may not use the well-known key at '${request.headers.host}': ` +
      'start the server with another --key.',
  );
}

/**
 * A page's GET to its own site has no `Origin`, but has `Accept-Language`, which the page can change but not
 * omit. The `fetch` of Node.js sends that too, but adds `Sec-Fetch-Mode`, which browsers withhold from sites
 * without TLS.
 */
function isOfBrowser(headers: HttpRequest['headers']): boolean {
  if (headers.origin !== undefined) return true;
  return headers['accept-language'] !== undefined && headers['sec-fetch-mode'] === undefined;
}
