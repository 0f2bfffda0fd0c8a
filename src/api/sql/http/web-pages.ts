import { DatabaseError } from '../../../errors/index.ts';
import type { HttpRequest } from '../../../runtime/index.ts';

/** An address, or a name that nobody can register: one without a dot, or below a reserved one. */
const PRIVATE_HOST = /^([\d.]+|\[[\da-f:]+\]|[^.:]+|[^:]+\.(localhost|local|internal|test))(:\d+)?$/i;

/**
 * Whoever owns a public name can point it at this machine once his page is loaded (DNS rebinding). The
 * browser then takes the server for the page's own site, and a key that everybody knows keeps nothing from
 * it. Programs may come by any name, and the certificate names no stranger.
 * @throws DatabaseError `Forbidden` for a browser that came by a public name, without TLS.
 */
export function refuseReboundPage({ headers, secure }: HttpRequest): void {
  if (!isOfBrowser(headers) || secure || PRIVATE_HOST.test(String(headers.host))) return;
  throw new DatabaseError(
    'Forbidden',
    `Web pages may not use the well-known key at '${headers.host}': start the server with another --key.`,
  );
}

/**
 * A page's GET to its own site has no `Origin`, but a language, which the page can change and not leave out.
 * So has the `fetch` of Node.js; that one adds a fetch mode, which browsers keep from sites without TLS.
 */
function isOfBrowser(headers: HttpRequest['headers']): boolean {
  if (headers.origin !== undefined) return true;
  return headers['accept-language'] !== undefined && headers['sec-fetch-mode'] === undefined;
}
