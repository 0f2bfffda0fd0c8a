/** The outgoing half of a reverse proxy between processes of one machine. */
import { Agent, type IncomingMessage, request as sendRequest } from 'node:http';
import { isLoopback, ownAddresses } from '../net/addresses.ts';
import type { HttpRequest, HttpResponse } from './http.ts';
import { KEEP_ALIVE_MS } from './http-response-writer.ts';

/**
 * Marks a request that reached the proxy over TLS, which exempts it from the check for DNS rebinding.
 * Browsers let no page set a header whose name begins with `sec-`.
 */
const TLS_HEADER = 'sec-orrery-tls';
/** Marks every request of a proxy. */
const PROXY_HEADER = 'sec-orrery-proxy';
/** Marks a response in place of which the proxy must drop its client's connection. */
const DROP_HEADER = 'orrery-drop';
const RESPONSE_HEADER_BYTES_MAX = 16 << 20;
/** Headers that describe one connection or its framing: each hop writes its own. */
const PER_HOP = new Set([
  'connection',
  'keep-alive',
  'content-length',
  'transfer-encoding',
  'expect',
  'upgrade',
]);

/** Passes whole requests on over pooled connections. */
export class HttpProxy {
  // Idle connections are closed here first, so that no request meets one that the server is closing.
  readonly #agent = new Agent({ keepAlive: true, timeout: KEEP_ALIVE_MS / 2 });

  /** Sends the request once; rejects with the platform's error when no complete response comes. */
  forward(request: HttpRequest, to: { readonly host: string; readonly port: number }): Promise<HttpResponse> {
    const { method, target: path, body } = request;
    const headers = Object.fromEntries(
      Object.entries(request.headers).filter(([name, value]) => value !== undefined && !PER_HOP.has(name)),
    );
    headers['content-length'] = String(body.length);
    headers[PROXY_HEADER] = '1';
    if (request.secure) headers[TLS_HEADER] = '1';
    const connection = { ...to, agent: this.#agent, maxHeaderSize: RESPONSE_HEADER_BYTES_MAX };
    return new Promise((resolve, reject) => {
      sendRequest({ ...connection, method, path, headers, setHost: false })
        .on('response', (message) => resolve(readResponse(request, message)))
        .on('error', reject)
        .end(body);
    });
  }

  close(): void {
    this.#agent.destroy();
  }
}

/** The request as its client sent it, whether or not it came through an `HttpProxy`. */
export function unproxied(request: HttpRequest): HttpRequest {
  return request.headers[TLS_HEADER] === undefined ? request : { ...request, secure: true };
}

let isOwnAddress: ((address: string) => boolean) | undefined;

/** Whether the request comes from an `HttpProxy` on this machine, and so has not crossed a network. */
export function isProxied({ headers, peer = '' }: HttpRequest): boolean {
  if (headers[PROXY_HEADER] === undefined) return false;
  isOwnAddress ??= ownAddresses();
  return isLoopback(peer) || isOwnAddress(peer);
}

/** Closes the client's connection in place of a response, also if a proxy holds that connection. */
export function droppedResponse(request: HttpRequest): HttpResponse {
  return { status: 503, headers: [DROP_HEADER, '1'], body: undefined, isDropped: !isProxied(request) };
}

async function readResponse(request: HttpRequest, message: IncomingMessage): Promise<HttpResponse> {
  const chunks: Buffer[] = [];
  for await (const chunk of message) chunks.push(chunk);
  if (message.headers[DROP_HEADER] !== undefined) return droppedResponse(request);
  const headers = Object.entries(message.headers)
    .filter(([name]) => !PER_HOP.has(name) && name !== 'date')
    .flatMap(([name, value]) => [name, String(value)]);
  return { status: message.statusCode ?? 502, headers, body: Buffer.concat(chunks) };
}
