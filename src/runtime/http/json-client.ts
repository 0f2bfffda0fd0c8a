import { readFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { text } from 'node:stream/consumers';

/** Paths of PEM files. */
export type TlsFiles = Partial<Record<'ca' | 'cert' | 'key', string>>;

class HttpStatusError extends Error {
  override name = 'HttpStatusError';
}

/** JSON requests to one server, over pooled connections and optionally with a client certificate. */
export class JsonClient {
  readonly origin: string;
  readonly #timeoutMs: number;
  readonly #agent: http.Agent;

  constructor(origin: string, timeoutMs: number, files: TlsFiles = {}) {
    this.origin = origin;
    this.#timeoutMs = timeoutMs;
    const [ca, cert, key] = [files.ca, files.cert, files.key].map((path) => path && readFileSync(path));
    this.#agent = origin.startsWith('https:')
      ? new https.Agent({ keepAlive: true, ca, cert, key })
      : new http.Agent({ keepAlive: true });
  }

  /** Sends the request once. Rejects on a timeout, and on any status but 200. */
  async request(
    method: string,
    path: string,
    body?: object,
    headers: http.OutgoingHttpHeaders = {},
  ): Promise<unknown> {
    const options = { method, headers, agent: this.#agent, signal: AbortSignal.timeout(this.#timeoutMs) };
    const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
      http
        .request(this.origin + path, options, resolve)
        .on('error', reject)
        .end(JSON.stringify(body));
    });
    const answer = await text(response);
    if (response.statusCode === 200) return JSON.parse(answer);
    throw new HttpStatusError(`status ${response.statusCode}: ${answer.trim().slice(0, 200)}`);
  }

  close(): void {
    this.#agent.destroy();
  }
}
