import http from 'node:http';
import https from 'node:https';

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

/** A server that answers byte by byte gets this many times `silenceMs` in all. */
const SILENCES_MAX = 15;

/** Requests with binary bodies to one server, over pooled connections. It follows no redirect. */
export class ByteClient {
  readonly #origin: string;
  readonly #silenceMs: number;
  readonly #agent: http.Agent;

  constructor(origin: string, silenceMs: number) {
    this.#origin = origin;
    this.#silenceMs = silenceMs;
    const Agent = origin.startsWith('https:') ? https.Agent : http.Agent;
    this.#agent = new Agent({ keepAlive: true, timeout: silenceMs });
  }

  /** Sends the request once. Rejects unless the whole response arrives. */
  request({ method, target, headers, body }: ByteRequest): Promise<ByteResponse> {
    const timeout = this.#silenceMs;
    const signal = AbortSignal.timeout(SILENCES_MAX * timeout);
    return new Promise((resolve, reject) => {
      const options = { method, headers, agent: this.#agent, timeout, signal };
      const request = http.request(this.#origin + target, options, (response) => {
        const parts: Buffer[] = [];
        response.on('data', (part: Buffer) => parts.push(part)).on('error', reject);
        response.on('end', () =>
          resolve({
            status: response.statusCode ?? 0,
            headers: response.headers,
            body: Buffer.concat(parts),
          }),
        );
      });
      // The agent has shortened the timeout of a pooled socket to the server's `Keep-Alive` hint.
      request.on('socket', (socket) => socket.setTimeout(timeout));
      request.on('timeout', () => {
        reject(new SilenceError(`no answer for ${timeout / 1000} s`));
        request.destroy();
      });
      request.on('error', reject).end(body);
    });
  }

  /** Fails the requests in flight. */
  close(): void {
    this.#agent.destroy();
  }
}
