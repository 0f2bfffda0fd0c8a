import { createHash, createHmac } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';

const BUCKET = 'bucket';
const KEYS = { accessKeyId: 'MOCKACCESSKEY', secretAccessKey: 'mock/secret+key' };
const REGION = 'test-1';
const PAGE_KEYS = 5;

const sha256 = (data: string | Buffer) => createHash('sha256').update(data).digest('hex');
const etagOf = (bytes: Buffer) => `"${createHash('md5').update(bytes).digest('hex')}"`;
const refusal = (status: number, code: string, more = '') => ({
  status,
  body: `<Error><Code>${code}</Code>${more}</Error>`,
});

/** `refuse`, `throttle`: 503, 429. `drop`: an effect, but no response. `cut`: half of the response. */
type Mishap = 'refuse' | 'time out' | 'idle' | 'throttle' | 'drop' | 'cut' | undefined;

/** One bucket of S3 on loopback, until the test ends. It verifies signatures with code of its own. */
export class S3Mock {
  readonly objects = new Map<string, { bytes: Buffer; modifiedMs: number }>();
  /** `METHOD key` of each request. */
  readonly requests: string[] = [];
  mishap: (method: string, key: string) => Mishap = () => undefined;
  ignoresConditions = false;
  isReadOnly = false;
  /** Without the right to list, a missing key gives 403. */
  mayList = true;
  sessionToken: string | undefined;
  endpoint = '';

  static async start(): Promise<S3Mock> {
    const mock = new S3Mock();
    const server = createServer(async (request, response) => {
      const body = await buffer(request).catch(() => undefined);
      if (body === undefined) return;
      const url = new URL(request.url, mock.endpoint);
      const key = decodeURIComponent(url.pathname.split('/').slice(2).join('/'));
      mock.requests.push(`${request.method} ${key}`);
      const mishap = mock.mishap(request.method, key);
      const status = { refuse: 503, throttle: 429, 'time out': 408, idle: 400 }[mishap];
      const code = mishap === 'idle' ? 'RequestTimeout' : 'SlowDown';
      const answer = status ? refusal(status, code) : mock.#answer(request, url, key, body);
      const bytes = Buffer.from(answer.body ?? '');
      if (mishap === 'drop') return void response.destroy();
      response.writeHead(answer.status, { ...answer.headers, 'content-length': bytes.length });
      if (mishap === 'cut') response.write(bytes.subarray(0, bytes.length >> 1), () => response.destroy());
      else response.end(bytes);
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    mock.endpoint = `http://127.0.0.1:${server.address().port}`;
    onTestFinished(() => void server.close().closeAllConnections());
    return mock;
  }

  location(prefix: string) {
    return { bucket: BUCKET, prefix, endpoint: this.endpoint, region: REGION, ...KEYS };
  }

  get env() {
    return {
      AWS_ENDPOINT_URL: this.endpoint,
      AWS_REGION: REGION,
      AWS_ACCESS_KEY_ID: KEYS.accessKeyId,
      AWS_SECRET_ACCESS_KEY: KEYS.secretAccessKey,
    };
  }

  keys(prefix = ''): string[] {
    return [...this.objects.keys()].filter((key) => key.startsWith(prefix)).sort();
  }

  #answer(request: IncomingMessage, url: URL, key: string, body: Buffer) {
    const { method, headers } = request;
    if (!isSigned(request, url, body))
      return refusal(403, 'SignatureDoesNotMatch', `<Sent>${headers.authorization}</Sent>`);
    if (headers['x-amz-security-token'] !== this.sessionToken) return refusal(400, 'ExpiredToken');
    if (url.pathname.split('/')[1] !== BUCKET) return refusal(404, 'NoSuchBucket');
    if (this.isReadOnly && method !== 'GET') return refusal(403, 'AccessDenied');
    if (key === '') return this.#list(url.searchParams);
    if (method === 'DELETE') {
      this.objects.delete(key);
      return { status: 204 };
    }
    const known = this.objects.get(key)?.bytes;
    if (headers['x-amz-copy-source'] !== undefined) {
      const source = this.objects.get(
        decodeURIComponent(headers['x-amz-copy-source']).slice(BUCKET.length + 2),
      );
      if (source === undefined) return refusal(404, 'NoSuchKey');
      this.objects.set(key, { ...source, modifiedMs: Date.now() });
      return { status: 200, body: '<CopyObjectResult></CopyObjectResult>' };
    }
    if (method === 'PUT') {
      // As a bucket with Object Lock does.
      const md5 = createHash('md5').update(body).digest('base64');
      if (headers['content-md5'] !== md5) return refusal(400, 'InvalidRequest');
      const isStale = headers['if-match'] && headers['if-match'] !== (known && etagOf(known));
      if (!this.ignoresConditions && (isStale || (headers['if-none-match'] && known)))
        return refusal(412, 'PreconditionFailed');
      this.objects.set(key, { bytes: body, modifiedMs: Date.now() });
      return { status: 200, headers: { etag: etagOf(body) } };
    }
    if (known === undefined) return this.mayList ? refusal(404, 'NoSuchKey') : refusal(403, 'AccessDenied');
    if (headers.range === undefined) return { status: 200, headers: { etag: etagOf(known) }, body: known };
    const [start, last] = headers.range.match(/\d+/g).map(Number);
    if (start >= known.length) return refusal(416, 'InvalidRange');
    const part = known.subarray(start, last + 1);
    const range = `bytes ${start}-${start + part.length - 1}/${known.length}`;
    return { status: 206, headers: { 'content-range': range }, body: part };
  }

  #list(query: URLSearchParams) {
    const after = query.get('continuation-token')?.slice('a&b+='.length) ?? '';
    const keys = this.keys(query.get('prefix')).filter((key) => key > after);
    const contents = keys.slice(0, PAGE_KEYS).map((key) => {
      const modified = new Date(this.objects.get(key).modifiedMs).toISOString();
      return `<Contents><Key>${key}</Key><LastModified>${modified}</LastModified></Contents>`;
    });
    const token = `<NextContinuationToken>a&amp;b+=${keys[PAGE_KEYS - 1]}</NextContinuationToken>`;
    const more = keys.length > PAGE_KEYS ? `<IsTruncated>true</IsTruncated>${token}` : '';
    return { status: 200, body: `<ListBucketResult>${more}${contents.join('')}</ListBucketResult>` };
  }
}

function isSigned({ method, headers }: IncomingMessage, url: URL, body: Buffer): boolean {
  const names = /SignedHeaders=([^,]+)/.exec(headers.authorization)?.[1] ?? '';
  const query = [...url.searchParams].map((pair) => pair.map(encodeURIComponent).join('=')).sort();
  const lines = names.split(';').map((name) => `${name}:${headers[name]}\n`);
  const canonical = [method, url.pathname, query.join('&'), lines.join(''), names, sha256(body)].join('\n');
  const date = `${headers['x-amz-date']}`;
  const scope = [date.slice(0, 8), REGION, 's3', 'aws4_request'];
  const text = ['AWS4-HMAC-SHA256', date, scope.join('/'), sha256(canonical)].join('\n');
  const signature = [...scope, text].reduce(
    (key, part) => createHmac('sha256', key).update(part).digest(),
    Buffer.from(`AWS4${KEYS.secretAccessKey}`),
  );
  const credential = `Credential=${KEYS.accessKeyId}/${scope.join('/')}`;
  const expected = `${credential}, SignedHeaders=${names}, Signature=${signature.toString('hex')}`;
  return headers.authorization === `AWS4-HMAC-SHA256 ${expected}`;
}
