/** The small SQL API client of the command line. */
import { createHmac } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ByteResponse, sendRequest } from '../../runtime/index.ts';
import { connectionAdvice } from '../connection-advice.ts';
import { CommandError, messageOf } from '../terminal.ts';
import { proxyAgentFor } from './proxy-agent.ts';

export interface SqlRequest {
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE';
  /** Unescaped, without a leading slash: `dbs/shop/colls/orders/docs`. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
}

export interface SqlResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly bytes: Buffer;
  readonly text: string;
}

/** How long a client retries during an outage. Without this, it gives up after a few attempts. */
export interface Patience {
  /** How long one request is retried, provided that the server has answered before. */
  readonly outageMs: number;
  /** Called once for each outage. */
  readonly onOutage: (reason: string) => void;
}

/** An account key, or a function that gives the current Microsoft Entra token. */
export type Credential = string | (() => string);

/** The server answered with an error. */
export class Refusal extends CommandError {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export const RANGE_HEADER = 'x-ms-documentdb-partitionkeyrangeid';

export const QUERY_HEADERS = {
  'content-type': 'application/query+json',
  'x-ms-documentdb-isquery': 'True',
  'x-ms-documentdb-query-enablecrosspartition': 'True',
};

/** An account that merges partitions admits only clients that declare that they follow merges. */
const COMMON_HEADERS = { 'x-ms-version': '2020-07-15', 'x-ms-cosmos-sdk-supportedcapabilities': '1' };
const ATTEMPTS_MAX = 6;
/** The socket's idle timeout. The service itself ends a request after a minute. */
const SILENCE_MAX_MS = 90_000;
const TRANSIENT = [408, 410, 449, 500, 502, 503, 504];
/** Substatuses of 404: the replica lags, or Azure is still creating the container. */
const NOT_YET = ['1002', '1013'];
/** Substatuses of 403: the region takes no writes, or has left the account. */
const WRONG_REGION = ['3', '1008'];

/** Whether the response tells of a region that no longer takes writes. */
export function isWrongRegion(status: number, substatus: unknown): boolean {
  return status === 403 && WRONG_REGION.includes(String(substatus));
}

export function isTransient(status: number, substatus: unknown): boolean {
  return TRANSIENT.includes(status) || (status === 404 && NOT_YET.includes(String(substatus)));
}

/** Waits as long as the server asked, or else with exponential backoff. */
export function backOff(attempt: number, retryAfterMs: number): Promise<void> {
  return sleep(retryAfterMs || 50 * 2 ** Math.min(attempt, ATTEMPTS_MAX - 1));
}

/** The status and the message of an error response. */
export function describeRefusal({ status, text }: Pick<SqlResponse, 'status' | 'text'>): string {
  const message = innermostMessage(text);
  // The protocol's own message quotes the signed payload, which helps only a client's author.
  const isWrongKey = status === 401 && /payload to sign/.test(message);
  return `the server answered ${status}: ${isWrongKey ? "the key is not the account's; see --key" : message}`;
}

/** The protocol wraps its message in JSON twice. */
function innermostMessage(text: string): string {
  const quoted = /"(?:message":|Errors":\[)("(?:[^"\\]|\\.)*")/.exec(text)?.[1];
  return quoted === undefined ? text : innermostMessage(JSON.parse(quoted));
}

class Response implements SqlResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly bytes: Buffer;

  constructor({ status, headers, body }: ByteResponse) {
    this.status = status;
    this.headers = headers;
    this.bytes = body;
  }

  get text(): string {
    return this.bytes.toString();
  }
}

export class SqlClient {
  /** As the user gave it. */
  readonly endpoint: string;
  readonly #key: Buffer | (() => string);
  readonly #patience: Patience | undefined;
  /** Where requests go: the given endpoint, or the write region's once the given one has refused a write. */
  #current: string;
  /** Requests are dated by the server's clock: this process's may be wrong, or faked by a test. */
  #serverDate = new Date().toUTCString();
  #hasAnswered = false;
  #isInOutage = false;

  constructor(endpoint: string, key: Credential, patience?: Patience) {
    this.endpoint = endpoint.replace(/\/+$/, '');
    this.#current = this.endpoint;
    this.#key = typeof key === 'string' ? Buffer.from(key, 'base64') : key;
    this.#patience = patience;
  }

  /**
   * Sends an idempotent request, with retries. It waits out rate limiting without a limit.
   * @throws CommandError when no server answers.
   */
  async send(request: SqlRequest): Promise<SqlResponse> {
    let failures = 0;
    let sinceMs = 0;
    let isRedated = false;
    for (;;) {
      const response = await this.#sendOnce(request);
      if (response instanceof CommandError) {
        if (this.#patience === undefined || !this.#hasAnswered) throw response;
        this.#current = this.endpoint;
      } else if (response.status === 429) {
        failures = 0;
        await backOff(1, Number(response.headers['x-ms-retry-after-ms']));
        continue;
      } else if (isWrongRegion(response.status, response.headers['x-ms-substatus'])) {
        await this.findWriteRegion();
      } else if ((response.status === 401 || response.status === 403) && !isRedated) {
        isRedated = true;
        continue;
      } else if (
        !isTransient(response.status, response.headers['x-ms-substatus']) ||
        (response.status === 410 && request.headers?.[RANGE_HEADER])
      ) {
        // A 410 for a named range is not retried here: only the caller can replace a range that is gone.
        this.#isInOutage = false;
        return response;
      }
      if (failures++ === 0) sinceMs = performance.now();
      if (!this.mayRetry(failures, sinceMs)) {
        if (response instanceof CommandError) throw response;
        return response;
      }
      if (failures === 3) this.#reportOutage(response);
      await backOff(failures, 0);
    }
  }

  /** Whether to retry a request that has failed `failures` times since `sinceMs` of `performance.now`. */
  mayRetry(failures: number, sinceMs: number): boolean {
    return failures < ATTEMPTS_MAX || performance.now() - sinceMs < (this.#patience?.outageMs ?? 0);
  }

  /** Sends later requests to the account's write region. If the account cannot be read, nothing changes. */
  async findWriteRegion(): Promise<void> {
    const account = await this.#sendOnce({ method: 'GET', path: '' }, this.endpoint);
    if (account instanceof CommandError || account.status !== 200) return;
    const found: string | undefined = JSON.parse(account.text).writableLocations?.[0]
      ?.databaseAccountEndpoint;
    // Keeps the scheme, so that signed requests never fall back from TLS to plain HTTP.
    if (found?.startsWith(new URL(this.endpoint).protocol)) this.#current = found.replace(/\/+$/, '');
  }

  #reportOutage(response: SqlResponse | CommandError): void {
    if (this.#isInOutage) return;
    this.#isInOutage = true;
    this.#patience?.onOutage(response instanceof CommandError ? response.message : describeRefusal(response));
  }

  /** @throws Refusal for every error status but `tolerated`. */
  async demand(request: SqlRequest, tolerated?: number): Promise<SqlResponse> {
    const response = await this.send(request);
    if (response.status < 400 || response.status === tolerated) return response;
    const name = request.path
      .split('/')
      .filter((_, at) => at % 2 === 1)
      .join('/');
    const isMissing =
      response.status === 404 && name !== '' && !isTransient(404, response.headers['x-ms-substatus']);
    throw new Refusal(
      response.status,
      isMissing
        ? `${name} does not exist (404); orrery status lists the containers`
        : describeRefusal(response),
    );
  }

  /** All resources of a feed whose pages hold them under `name`. */
  async list<T>(path: string, name: string): Promise<T[]> {
    const resources: T[] = [];
    for await (const page of this.pages({ method: 'GET', path })) resources.push(...JSON.parse(page)[name]);
    return resources;
  }

  /** The bodies of all pages of a feed or query. */
  async *pages(request: SqlRequest, send = (one: SqlRequest) => this.demand(one)): AsyncGenerator<string> {
    const headers: Record<string, string> = { ...request.headers, 'x-ms-max-item-count': '1000' };
    do {
      const response = await send({ ...request, headers });
      yield response.text;
      headers['x-ms-continuation'] = String(response.headers['x-ms-continuation'] ?? '');
    } while (headers['x-ms-continuation'] !== '');
  }

  /** Creates a database or container unless it exists. */
  async ensure(path: string, definition: Record<string, unknown>, throughput?: number): Promise<void> {
    const headers = throughput === undefined ? {} : { 'x-ms-offer-throughput': JSON.stringify(throughput) };
    try {
      await this.demand({ method: 'POST', path, headers, body: JSON.stringify(definition) }, 409);
    } catch (error) {
      // An account that forbids keys to change definitions refuses before it looks for a conflict.
      if (!(error instanceof Refusal && error.status === 403)) throw error;
      if ((await this.send({ method: 'GET', path: `${path}/${definition.id}` })).status !== 200) throw error;
    }
  }

  /** Resolves to an error when no server answers. */
  async #sendOnce(
    { method, path, headers, body }: SqlRequest,
    endpoint = this.#current,
  ): Promise<SqlResponse | CommandError> {
    const segments = path.split('/');
    const url = `${endpoint}/${segments.map(encodeURIComponent).join('/')}`;
    const signed = { ...COMMON_HEADERS, ...headers, ...this.#sign(method, segments) };
    try {
      const silenceMs = this.#patience && SILENCE_MAX_MS;
      const agent = proxyAgentFor(new URL(url));
      const response = await sendRequest(url, { method, headers: signed, body, silenceMs, agent });
      this.#hasAnswered = true;
      this.#serverDate = response.headers.date ?? this.#serverDate;
      return new Response(response);
    } catch (error) {
      const reason = Object(error).code ?? messageOf(error);
      return new CommandError(`no server answers at ${endpoint} (${reason}); ${connectionAdvice(reason)}`);
    }
  }

  #sign(method: string, segments: readonly string[]): Record<string, string> {
    if (typeof this.#key === 'function')
      return {
        authorization: encodeURIComponent(`type=aad&ver=1.0&sig=${this.#key()}`),
        'x-ms-date': this.#serverDate,
      };
    const isFeed = segments.length % 2 === 1;
    const type = segments.at(isFeed ? -1 : -2);
    const named = type === '_statements' ? '' : (isFeed ? segments.slice(0, -1) : segments).join('/');
    // An offer has no name, so a client signs its rid in lower case.
    const link = type === 'offers' && !isFeed ? segments.at(-1)?.toLowerCase() : named;
    const payload = `${method.toLowerCase()}\n${type}\n${link}\n${this.#serverDate.toLowerCase()}\n\n`;
    const signature = createHmac('sha256', this.#key).update(payload).digest('base64');
    return {
      authorization: encodeURIComponent(`type=master&ver=1.0&sig=${signature}`),
      'x-ms-date': this.#serverDate,
    };
  }
}
