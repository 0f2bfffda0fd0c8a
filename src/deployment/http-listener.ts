/** What every HTTP listener of a server or node has in common: limits, sign-in and the client rules. */
import { needOf } from '../api/management/index.ts';
import { jsonResponse, odataError, SIGNED_IN_HEADER } from '../api/protocol/index.ts';
import { directMode } from '../api/sql/index.ts';
import type { Logger, Settings } from '../base/index.ts';
import {
  type HttpListener,
  type HttpListenOptions,
  type HttpRequest,
  type HttpResponse,
  isProxied,
  type ListenerTls,
  listenHttp,
  type Runtime,
} from '../runtime/index.ts';
import { refusalOfClient, TLS_REFUSAL } from './client-rules.ts';
import { BODY_LIMITS } from './limits.ts';

export interface ApiHttpOptions
  extends Omit<HttpListenOptions, 'tls' | 'bodyBytesMax' | 'screen' | 'provesSignIn'> {
  readonly tls: ListenerTls;
  /** No client of this listener needs TLS. */
  readonly allowsPlain?: boolean;
  /** The server's global endpoint passes requests to this listener, and has screened their clients. */
  readonly isBehindProxy?: boolean;
}

type HttpApiName = 'sql' | 'table' | 'management';

/** None of these paths takes or returns a secret. */
const SQL_PROBE = /^\/(alive|ready|warm|writable|_explorer\/emulator\.pem)(\?|$)/;
/** Probes are exempt from the client rules. */
const IS_PROBE: Readonly<Record<HttpApiName, (request: HttpRequest) => boolean>> = {
  sql: ({ method, target }) => (method === 'GET' || method === 'HEAD') && SQL_PROBE.test(target),
  management: ({ method, target }) => needOf(method, target.split('?')[0] ?? '') === 'nothing',
  table: () => false,
};

/** Rejects with the platform's error when the address cannot be bound. */
export function listenHttpApi(api: HttpApiName, options: ApiHttpOptions): Promise<HttpListener> {
  const screen = (request: HttpRequest) => refusalOf(api, options, request);
  return listenHttp({ ...options, ...BODY_LIMITS, screen, provesSignIn });
}

/**
 * Opens a port of the NoSQL API: HTTP, and direct mode beside it. With `regionHosts`, it opens the same port
 * on each of those addresses too. Rejects as `listenHttpApi`.
 */
export async function listenSql(
  { runtime, logger }: { readonly runtime: Runtime; readonly logger: Logger },
  { regionHosts = [], ...options }: Omit<ApiHttpOptions, 'secondProtocol'> & Pick<Settings, 'regionHosts'>,
): Promise<HttpListener> {
  const both = { ...options, secondProtocol: directMode(runtime, logger) };
  const first = await listenHttpApi('sql', both);
  const listeners = [first];
  const close = async () => void (await Promise.all(listeners.map((listener) => listener.close())));
  try {
    for (const host of regionHosts)
      listeners.push(await listenHttpApi('sql', { ...both, host, port: first.port }));
  } catch (error) {
    await close();
    throw error;
  }
  return { port: first.port, close };
}

function refusalOf(
  api: HttpApiName,
  options: ApiHttpOptions,
  request: HttpRequest,
): HttpResponse | undefined {
  const { tls, allowsPlain, isBehindProxy } = options;
  const source =
    isBehindProxy && isProxied(request)
      ? { ...request, peer: '127.0.0.1', secure: true }
      : { ...request, secure: request.secure || allowsPlain === true };
  // Who may use management under the public key is up to its guard, which also sees `--public-url`.
  const rules =
    api === 'management' && tls.remoteClients === 'refused' ? { requireTls: tls.requireTls } : tls;
  const message = refusalOfClient(rules, source);
  if (message === undefined || IS_PROBE[api](request)) return undefined;
  if (api !== 'table') return { ...jsonResponse({ code: 'Forbidden', message }, 403), isLast: true };
  const [status, code] =
    message === TLS_REFUSAL ? [400, 'AccountRequiresHttps'] : [403, 'AuthorizationFailure'];
  return { ...odataError(status, code, message), isLast: true };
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
