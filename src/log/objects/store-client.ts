/** What the clients of S3 and Azure Blob Storage share: retries, errors, ranges and XML. */
import { createHash } from 'node:crypto';
import sax from 'sax';
import {
  type ByteRequest,
  type ByteResponse,
  type Disk,
  HttpClient,
  type Runtime,
  SilenceError,
  sleep,
} from '../../runtime/index.ts';
import {
  type ByteRange,
  DeniedRequestError,
  ObjectStoreError,
  RefusedRequestError,
  type StoredObject,
} from './object-store.ts';

const TIMEOUTS = { silenceMs: 20_000, timeoutMs: 300_000 };
const ATTEMPTS = 4;
const BACKOFF_MS = { first: 200, max: 10_000 };
/** A store that answers 429 may allow only one write a second to a key. */
const THROTTLED_MS = 1_000;
const HASHED_BYTES = 4 << 20;

export interface ClientOptions {
  /** Once the store has answered at all, a request is retried for this long, also after a timeout. */
  readonly patienceMs?: number;
  /** For a location whose credentials are in a file. */
  readonly disk?: Disk;
}

export interface Dialect {
  readonly url: string;
  readonly endpoint: string;
  /** What to check after the errors that a wrong setting causes, by their codes. */
  readonly advice: Readonly<Record<string, string>>;
  /** Runs before each attempt. */
  sign(request: ByteRequest): Promise<ByteRequest>;
  /** Whether an error that HTTP does not call transient is. */
  isPassing(response: ByteResponse): boolean;
}

export class StoreClient {
  readonly #runtime: Runtime;
  readonly #dialect: Dialect;
  readonly #patienceMs: number;
  readonly #client: HttpClient;
  #hasAnswered = false;
  #isClosed = false;

  constructor(runtime: Runtime, dialect: Dialect, { patienceMs = 0 }: ClientOptions) {
    this.#runtime = runtime;
    this.#dialect = dialect;
    this.#patienceMs = patienceMs;
    this.#client = new HttpClient(new URL(dialect.endpoint).origin, TIMEOUTS);
  }

  /** Retries after a broken connection or a transient error. Object Lock needs the body's checksum. */
  async send(request: ByteRequest): Promise<ByteResponse> {
    const { headers, body } = request;
    const whole = body
      ? { ...request, headers: { ...headers, 'content-md5': await this.#md5(body) } }
      : request;
    const endMs = this.#runtime.monotonicMs() + this.#patienceMs;
    for (let attempt = 1; ; attempt++) {
      const isPatient = () => this.#hasAnswered && this.#runtime.monotonicMs() < endMs;
      if (this.#isClosed) throw new ObjectStoreError(`the client of ${this.#dialect.url} is closed`);
      let pauseMs = 0;
      try {
        const signed = await this.#dialect.sign(whole);
        if (this.#isClosed) continue;
        const response = await this.#client.request(signed);
        this.#hasAnswered = true;
        if (!this.#isPassing(response) || (attempt >= ATTEMPTS && !isPatient())) return response;
        if (response.status === 429) pauseMs = THROTTLED_MS;
      } catch (error) {
        const { code, message } = error as NodeJS.ErrnoException;
        if ((attempt >= ATTEMPTS || error instanceof SilenceError) && !isPatient())
          throw new ObjectStoreError(`${this.#name} is not reached: ${code ?? message}`);
      }
      const backoffMs = Math.min(BACKOFF_MS.first * 2 ** (attempt - 1), BACKOFF_MS.max);
      await sleep(this.#runtime, pauseMs + backoffMs * this.#runtime.random());
    }
  }

  /** The answer to a read of an object that exists. */
  objectIn(response: ByteResponse, range: ByteRange | undefined): StoredObject {
    const { status, body, headers } = response;
    const { etag = '' } = headers;
    // A server may ignore the range.
    if (status === 200) return { bytes: body.subarray(range?.start, range?.stop), etag };
    if (status === 416) return { bytes: Buffer.alloc(0), etag };
    if (status === 206 && headers['content-range']?.startsWith(`bytes ${range?.start}-`))
      return { bytes: body, etag };
    throw this.refusal('a read', response);
  }

  /** Quotes only the error's code, because the rest of the body may repeat the credentials. */
  refusal(what: string, response: ByteResponse): ObjectStoreError {
    const code = codeOf(response);
    const { advice } = this.#dialect;
    const reason =
      `${response.status} ${code}`.trim() + (Object.hasOwn(advice, code) ? `; ${advice[code]}` : '');
    const message = `${this.#name} answered ${what} with ${reason}`;
    if (response.status < 300 || this.#isPassing(response)) return new ObjectStoreError(message);
    return response.status === 403 ? new DeniedRequestError(message) : new RefusedRequestError(message);
  }

  close(): void {
    this.#isClosed = true;
    this.#client.close();
  }

  get #name(): string {
    return `${this.#dialect.url} at ${this.#dialect.endpoint}`;
  }

  #isPassing(response: ByteResponse): boolean {
    return [408, 429, 500, 502, 503, 504].includes(response.status) || this.#dialect.isPassing(response);
  }

  /** In slices, so that a large body delays no heartbeat. */
  async #md5(body: Uint8Array): Promise<string> {
    const hash = createHash('md5');
    for (let start = 0; start < body.length; start += HASHED_BYTES) {
      if (start > 0) await sleep(this.#runtime, 0);
      hash.update(body.subarray(start, start + HASHED_BYTES));
    }
    return hash.digest('base64');
  }
}

interface XmlElement {
  text: string;
  children?: Record<string, unknown>;
}

/** The elements of listings that may occur many times. */
const REPEATED = ['Contents', 'Blob'];

/**
 * The body's root element; undefined if it has another name, or the body is not whole XML. An element is an
 * object of its children, or its text if it has none.
 */
export function rootOf<Root>({ body }: ByteResponse, name: string): Partial<Root> | undefined {
  const document: XmlElement = { text: '' };
  const open = [document];
  const parser = sax.parser(true);
  parser.onopentag = () => open.push({ text: '' });
  parser.ontext = parser.oncdata = (text) => {
    (open.at(-1) ?? document).text += text;
  };
  parser.onclosetag = (tag) => {
    const { text, children } = open.pop() ?? document;
    const parent = open.at(-1) ?? document;
    const siblings: Record<string, unknown> = parent.children ?? Object.create(null);
    parent.children = siblings;
    if (!REPEATED.includes(tag)) siblings[tag] = children ?? text;
    else if (Array.isArray(siblings[tag])) siblings[tag].push(children ?? text);
    else siblings[tag] = [children ?? text];
  };
  parser.onerror = (error) => {
    // S3 writes a control character of a key as `&#x1;`, which XML forbids. The other keys still count.
    if (!error.message.startsWith('Invalid character entity')) throw error;
    parser.resume();
  };
  try {
    parser.write(body.toString()).close();
  } catch {
    return undefined;
  }
  return document.children?.[name] as Partial<Root> | undefined;
}

export function codeOf(response: ByteResponse): string {
  const code = response.headers['x-ms-error-code'] ?? rootOf<{ Code: unknown }>(response, 'Error')?.Code;
  return typeof code === 'string' && /^[A-Za-z\d]{1,60}$/.test(code) ? code : '';
}

export function rangeHeader(range: ByteRange | undefined): Record<string, string> {
  return range === undefined ? {} : { range: `bytes=${range.start}-${range.stop - 1}` };
}

export function conditionHeader(etag: string | undefined): Record<string, string> {
  return etag === undefined ? { 'if-none-match': '*' } : { 'if-match': etag };
}

/** Whether a listed key is the empty object by which a console shows a folder. */
export function isFolderMarker(key: string): boolean {
  return key.endsWith('/');
}

export function pathOf({ bucket, key }: { bucket: string; key: string }): string {
  return ['', bucket, ...key.split('/')].map(encodeURIComponent).join('/');
}
