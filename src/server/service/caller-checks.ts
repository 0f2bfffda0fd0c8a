/** The checks of where a management request comes from, which count where no secret key vouches for it. */
import { isDirectFromLoopback, PUBLIC_KEY_REFUSAL } from '../../api/protocol/index.ts';
import { isReboundPage } from '../../api/sql/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { HttpRequest } from '../../runtime/index.ts';

/** An IP address or localhost. An attacker could point any other name at this machine (DNS rebinding). */
const FIXED_HOST = /^(localhost|[\d.]+|\[[\da-f:]+\])(:\d+)?$/;

/** Whether a program of this machine sent the request for itself, and not for a web page of another site. */
export function isLocalCaller(request: HttpRequest): boolean {
  return isDirectFromLoopback(request) && !isReboundPage(request) && !isForeignPage(request);
}

export function refuseRemoteCaller(request: HttpRequest): void {
  if (!isDirectFromLoopback(request)) throw new DatabaseError('Forbidden', PUBLIC_KEY_REFUSAL);
}

export function refuseReboundPage(request: HttpRequest): void {
  if (!isReboundPage(request)) return;
  throw new DatabaseError(
    'Forbidden',
    `Web pages may not use the management listener at '${request.headers.host}'. Open it by localhost, an ` +
      "IP address or https://, or give the console's address as --public-url.",
  );
}

export function refuseForeignPage(request: HttpRequest): void {
  if (!isForeignPage(request)) return;
  throw new DatabaseError(
    'Forbidden',
    `Pages of '${request.headers.origin}' may not use the management listener. Open it directly, by ` +
      "localhost or an IP address, or give 'orrery start' the console's address as --public-url.",
  );
}

/**
 * Any web page can make a browser on this machine send a POST here. Browsers set `Origin` on every request
 * that can change something; scripts send none.
 */
function isForeignPage({ headers: { origin, host }, secure }: HttpRequest): boolean {
  if (origin === undefined) return false;
  return origin !== `${secure ? 'https' : 'http'}://${host}` || !FIXED_HOST.test(String(host));
}
