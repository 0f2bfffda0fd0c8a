/** What every HTTP listener of a server or node has in common: limits, sign-in and `--require-tls`. */
import { jsonResponse, odataError, SIGNED_IN_HEADER } from '../api/protocol/index.ts';
import { directMode } from '../api/sql/index.ts';
import type { Logger } from '../base/index.ts';
import {
  type HttpHandler,
  type HttpListener,
  type HttpListenOptions,
  type HttpRequest,
  type HttpResponse,
  isProxied,
  type ListenerTls,
  listenHttp,
  type Runtime,
} from '../runtime/index.ts';
import { BODY_LIMITS } from './limits.ts';

export interface ApiHttpOptions extends Omit<HttpListenOptions, 'tls' | 'bodyBytesMax' | 'provesSignIn'> {
  readonly tls: ListenerTls;
  /** Exempts a listener on loopback from `--require-tls`. */
  readonly allowsPlain?: boolean;
}

type HttpApiName = 'sql' | 'table' | 'management';

const MESSAGE = 'This server requires TLS: use https://.';
const FORBIDDEN = jsonResponse({ code: 'Forbidden', message: MESSAGE }, 403);
const PLAIN_REFUSALS: Readonly<Record<HttpApiName, HttpResponse>> = {
  sql: FORBIDDEN,
  management: FORBIDDEN,
  table: odataError(400, 'AccountRequiresHttps', MESSAGE),
};
/** The paths that are exempt from `--require-tls`. None of them takes or returns a secret. */
const PROBES: Readonly<Record<HttpApiName, RegExp | undefined>> = {
  sql: /^\/(alive|ready|warm|writable|_explorer\/emulator\.pem)(\?|$)/,
  management: /^\/(healthz|readyz)(\?|$)/,
  table: undefined,
};

/** Rejects with the platform's error when the address cannot be bound. */
export function listenHttpApi(api: HttpApiName, options: ApiHttpOptions): Promise<HttpListener> {
  const isTlsRequired = options.tls.isRequired === true && options.allowsPlain !== true;
  const handler = isTlsRequired ? requiringTls(api, options.handler) : options.handler;
  return listenHttp({ ...options, handler, ...BODY_LIMITS, provesSignIn });
}

/** Opens a port of the NoSQL API: HTTP, and direct mode beside it. Rejects as `listenHttpApi`. */
export function listenSql(
  { runtime, logger }: { readonly runtime: Runtime; readonly logger: Logger },
  options: Omit<ApiHttpOptions, 'secondProtocol'>,
): Promise<HttpListener> {
  return listenHttpApi('sql', { ...options, secondProtocol: directMode(runtime, logger) });
}

function requiringTls(api: HttpApiName, handler: HttpHandler): HttpHandler {
  const refusal = { ...PLAIN_REFUSALS[api], isLast: true };
  const isProbe = ({ method, target }: HttpRequest): boolean =>
    (method === 'GET' || method === 'HEAD') && PROBES[api]?.test(target) === true;
  return (request) =>
    request.secure || isProbe(request) || (api === 'sql' && isProxied(request)) ? handler(request) : refusal;
}

/**
 * Whether a response proves that its request was authenticated: it has a charge for a success, a partition's
 * session token, or the management API's mark. Probes, preflights and the console's files have none. The
 * listener judges by the response, because another process or node may have checked the signature.
 */
export function provesSignIn({ status, headers }: HttpResponse): boolean {
  const proof = status < 400 ? 'x-ms-request-charge' : 'x-ms-session-token';
  return headers.some((text, place) => place % 2 === 0 && (text === proof || text === SIGNED_IN_HEADER));
}
