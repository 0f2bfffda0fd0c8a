/** The small SQL API client of the command line. */
import { createHmac } from 'node:crypto';
import http from 'node:http';
import https from 'node:https';
import { text as readText } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { CommandError, messageOf } from '../terminal.ts';

export interface SqlRequest {
  readonly method: 'GET' | 'POST' | 'DELETE';
  /** Unescaped, without a leading slash: `dbs/shop/colls/orders/docs`. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
}

export interface SqlResponse {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly text: string;
}

export const QUERY_HEADERS = {
  'content-type': 'application/query+json',
  'x-ms-documentdb-isquery': 'True',
  'x-ms-documentdb-query-enablecrosspartition': 'True',
};

const ATTEMPTS_MAX = 6;

/** Whether an idempotent request is worth repeating. Rate limiting is waited out without a limit. */
export function isRetryable(status: number, attempt: number): boolean {
  return status === 429 || ([408, 410, 449, 503].includes(status) && attempt < ATTEMPTS_MAX);
}

/** Waits as long as the server asked, or else with exponential backoff. */
export function backOff(attempt: number, retryAfterMs: number): Promise<void> {
  return sleep(retryAfterMs || 50 * 2 ** Math.min(attempt, ATTEMPTS_MAX));
}

/** The status and the message of an error response. */
export function describeRefusal({ status, text }: SqlResponse): string {
  return `the server answered ${status}: ${innermostMessage(text)}`;
}

/** The protocol wraps its message in JSON twice. */
function innermostMessage(text: string): string {
  const quoted = /"(?:message":|Errors":\[)("(?:[^"\\]|\\.)*")/.exec(text)?.[1];
  return quoted === undefined ? text : innermostMessage(JSON.parse(quoted));
}

export class SqlClient {
  readonly #endpoint: string;
  readonly #key: Buffer;
  /** Requests are dated by the server's clock: this process's may be wrong, or faked by a test. */
  #serverDate = new Date().toUTCString();

  constructor(endpoint: string, key: string) {
    this.#endpoint = endpoint.replace(/\/+$/, '');
    this.#key = Buffer.from(key, 'base64');
  }

  /** Sends an idempotent request, with retries. @throws CommandError when no server answers. */
  async send(request: SqlRequest): Promise<SqlResponse> {
    for (let attempt = 1; ; attempt++) {
      const response = await this.#sendOnce(request);
      const { status, headers } = response;
      this.#serverDate = headers.date ?? this.#serverDate;
      const mayBeMisdated = attempt === 1 && (status === 401 || status === 403);
      if (mayBeMisdated) continue;
      if (!isRetryable(status, attempt)) return response;
      await backOff(attempt, Number(headers['x-ms-retry-after-ms']));
    }
  }

  /** @throws CommandError also for every error status but `tolerated`. */
  async demand(request: SqlRequest, tolerated?: number): Promise<SqlResponse> {
    const response = await this.send(request);
    if (response.status < 400 || response.status === tolerated) return response;
    const name = request.path
      .split('/')
      .filter((_, at) => at % 2 === 1)
      .join('/');
    const isMissing = response.status === 404 && name !== '';
    throw new CommandError(
      isMissing
        ? `${name} does not exist (404); orrery status lists the containers`
        : describeRefusal(response),
    );
  }

  /** The bodies of all pages of a feed or query. */
  async *pages(request: SqlRequest): AsyncGenerator<string> {
    const headers: Record<string, string> = { ...request.headers, 'x-ms-max-item-count': '1000' };
    do {
      const response = await this.demand({ ...request, headers });
      yield response.text;
      headers['x-ms-continuation'] = String(response.headers['x-ms-continuation'] ?? '');
    } while (headers['x-ms-continuation'] !== '');
  }

  /** Creates a database or container unless it exists. */
  async ensure(path: string, definition: object, throughput?: number): Promise<void> {
    const headers = throughput === undefined ? {} : { 'x-ms-offer-throughput': String(throughput) };
    await this.demand({ method: 'POST', path, headers, body: JSON.stringify(definition) }, 409);
  }

  async #sendOnce({ method, path, headers, body }: SqlRequest): Promise<SqlResponse> {
    const segments = path.split('/');
    const url = `${this.#endpoint}/${segments.map(encodeURIComponent).join('/')}`;
    const options = { method, headers: { ...headers, ...this.#sign(method, segments) } };
    try {
      const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
        (url.startsWith('https:') ? https : http)
          .request(url, options, resolve)
          .on('error', reject)
          .end(body);
      });
      return { status: response.statusCode ?? 0, headers: response.headers, text: await readText(response) };
    } catch (error) {
      const reason = Object(error).code ?? messageOf(error);
      throw new CommandError(`no server answers at ${this.#endpoint} (${reason}); is it running there?`);
    }
  }

  #sign(method: string, segments: readonly string[]): Record<string, string> {
    const isFeed = segments.length % 2 === 1;
    const type = segments.at(isFeed ? -1 : -2);
    const link = (isFeed ? segments.slice(0, -1) : segments).join('/');
    const payload = `${method.toLowerCase()}\n${type}\n${link}\n${this.#serverDate.toLowerCase()}\n\n`;
    const signature = createHmac('sha256', this.#key).update(payload).digest('base64');
    return {
      authorization: encodeURIComponent(`type=master&ver=1.0&sig=${signature}`),
      'x-ms-date': this.#serverDate,
      'x-ms-version': '2020-07-15',
    };
  }
}
