/**
 * The HTTP client of commands and servers. It avoids `fetch`: on Windows, Node.js 24 can abort if a process
 * exits soon after using it (github.com/nodejs/node/issues/56645).
 */
import { readFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';

export interface RequestOptions {
  readonly method: string;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  readonly body?: string | Uint8Array | undefined;
  readonly signal?: AbortSignal | undefined;
  /** How long the connection may be idle; no limit unless given. */
  readonly silenceMs?: number | undefined;
  /** The pool of connections; that of the process unless given. */
  readonly agent?: http.Agent | undefined;
}

export interface ByteRequest {
  readonly method: string;
  /** The path and the query, percent-encoded. */
  readonly target: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: Uint8Array | undefined;
}

export interface ByteResponse {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: Buffer;
}

/** The server sent nothing for too long. It may still carry out the request. */
export class SilenceError extends Error {
  override name = 'SilenceError';
}

class HttpStatusError extends Error {
  override name = 'HttpStatusError';
}

/** Sends the request once, and follows no redirect. Rejects unless the whole response arrives. */
export function sendRequest(url: string | URL, options: RequestOptions): Promise<ByteResponse> {
  const { method, headers, body, signal, silenceMs, agent } = options;
  return new Promise((resolve, reject) => {
    const parsed = new URL(url);
    const { request: send } = parsed.protocol === 'https:' ? https : http;
    const request = send(parsed, { method, headers, signal, agent }, (response) => {
      const parts: Buffer[] = [];
      response.on('data', (part: Buffer) => parts.push(part)).on('error', reject);
      response.on('end', () =>
        resolve({ status: response.statusCode ?? 0, headers: response.headers, body: Buffer.concat(parts) }),
      );
    });
    // Node.js would send the body of a DELETE without its length.
    if (body !== undefined) request.setHeader('content-length', Buffer.byteLength(body));
    if (silenceMs !== undefined)
      request.setTimeout(silenceMs, () => {
        // Until the socket connects, it has the timeout of its pool.
        reject(new SilenceError(`no answer for ${(request.socket?.timeout ?? silenceMs) / 1000} s`));
        request.destroy();
      });
    request.on('error', reject).end(body);
  });
}

export interface HttpClientOptions {
  /** How long a request may take in all. */
  readonly timeoutMs: number;
  readonly silenceMs?: number;
  /** Paths of PEM files: the only authority to trust, and a client certificate with its key. */
  readonly tls?: Partial<Record<'ca' | 'cert' | 'key', string>>;
}

/** Calls `sendRequest` for one server, with a pool of connections that can be closed. */
export class HttpClient {
  readonly origin: string;
  readonly #options: HttpClientOptions;
  readonly #agent: http.Agent;

  constructor(origin: string, options: HttpClientOptions) {
    this.origin = origin;
    this.#options = options;
    const { tls = {}, silenceMs } = options;
    const [ca, cert, key] = [tls.ca, tls.cert, tls.key].map((path) => path && readFileSync(path));
    const pool = { keepAlive: true, timeout: silenceMs };
    this.#agent = origin.startsWith('https:')
      ? new https.Agent({ ca, cert, key, ...pool })
      : new http.Agent(pool);
  }

  request({ method, target, headers, body }: ByteRequest): Promise<ByteResponse> {
    const { timeoutMs, silenceMs } = this.#options;
    const signal = AbortSignal.timeout(timeoutMs);
    return sendRequest(this.origin + target, {
      method,
      headers,
      body,
      signal,
      silenceMs,
      agent: this.#agent,
    });
  }

  /** Sends and receives JSON. Also rejects on any status but 200. */
  async json(method: string, target: string, value?: object, headers = {}): Promise<unknown> {
    const sent = value && Buffer.from(JSON.stringify(value));
    const { status, body } = await this.request({ method, target, headers, body: sent });
    if (status === 200) return JSON.parse(body.toString());
    throw new HttpStatusError(`status ${status}: ${body.toString().trim().slice(0, 200)}`);
  }

  /** Fails the requests in flight. */
  close(): void {
    this.#agent.destroy();
  }
}
