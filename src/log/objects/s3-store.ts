import { subtle } from 'node:crypto';
import { AwsV4Signer } from 'aws4fetch';
import type { ObjectLocation } from '../../base/index.ts';
import {
  ByteClient,
  type ByteRequest,
  type ByteResponse,
  type Runtime,
  SilenceError,
  sleep,
} from '../../runtime/index.ts';
import {
  type ByteRange,
  type ListedObject,
  type ObjectAddress,
  type ObjectStore,
  ObjectStoreError,
  RefusedRequestError,
  type StoredObject,
} from './object-store.ts';

const SILENCE_MS = 20_000;
const ATTEMPTS = 4;
const BACKOFF_MS = 100;
const EMPTY = Buffer.alloc(0);

/** What to check after the errors that a wrong setting causes. */
const ADVICE: Readonly<Record<string, string>> = {
  AccessDenied: "check the credentials and the bucket's policy",
  AuthorizationHeaderMalformed: 'check AWS_REGION',
  InvalidAccessKeyId: 'check AWS_ACCESS_KEY_ID',
  NoSuchBucket: 'create the bucket',
  PermanentRedirect: "set AWS_ENDPOINT_URL to the endpoint of the bucket's region",
  RequestTimeTooSkewed: "check this machine's clock",
  SignatureDoesNotMatch: 'check AWS_SECRET_ACCESS_KEY',
};

/** S3's REST API with path-style addresses. The signature covers each body, so the server verifies it. */
export class S3Store implements ObjectStore {
  readonly url: string;
  readonly endpoint: string;
  readonly #runtime: Runtime;
  readonly #location: ObjectLocation;
  readonly #client: ByteClient;
  /** The prefix of every key. */
  readonly #root: string;
  readonly #signingKeys = new Map<string, ArrayBuffer>();
  #isClosed = false;

  constructor(runtime: Runtime, location: ObjectLocation) {
    const { bucket, prefix, endpoint } = location;
    this.url = `s3://${bucket}${prefix && `/${prefix}`}`;
    this.endpoint = endpoint;
    this.#runtime = runtime;
    this.#location = location;
    this.#client = new ByteClient(endpoint, SILENCE_MS);
    this.#root = prefix && `${prefix}/`;
  }

  async put(key: string, body: Uint8Array): Promise<void> {
    const response = await this.#send({ method: 'PUT', target: this.#targetOf(key), headers: {}, body });
    if (response.status !== 200) throw this.#refusal('a write', response);
  }

  addressOf(key: string): ObjectAddress {
    return { bucket: this.#location.bucket, key: this.#root + key };
  }

  async copy(source: ObjectAddress, key: string): Promise<void> {
    const headers = { 'x-amz-copy-source': pathOf(source) };
    const response = await this.#send({ method: 'PUT', target: this.#targetOf(key), headers });
    // S3 reports a late failure of a copy in the body of a 200 response.
    if (response.status !== 200 || !response.body.includes('</CopyObjectResult>'))
      throw this.#refusal(`a copy from the bucket ${source.bucket}`, response);
  }

  async replace(key: string, body: Uint8Array, etag: string | undefined): Promise<string | undefined> {
    const headers = etag === undefined ? { 'if-none-match': '*' } : { 'if-match': etag };
    const response = await this.#send({ method: 'PUT', target: this.#targetOf(key), headers, body });
    if (response.status === 412 || isMissing(response)) return undefined;
    if (response.status === 200 && response.headers.etag !== undefined) return response.headers.etag;
    throw this.#refusal('a conditional write', response);
  }

  async get(key: string, range?: ByteRange): Promise<StoredObject | undefined> {
    const headers = range === undefined ? {} : { range: `bytes=${range.start}-${range.stop - 1}` };
    const response = await this.#send({ method: 'GET', target: this.#targetOf(key), headers });
    const { status, body } = response;
    const { etag = '' } = response.headers;
    if (isMissing(response)) return undefined;
    // A server may ignore the range.
    if (status === 200) return { bytes: body.subarray(range?.start, range?.stop), etag };
    if (status === 416) return { bytes: EMPTY, etag };
    if (status === 206 && response.headers['content-range']?.startsWith(`bytes ${range?.start}-`))
      return { bytes: body, etag };
    throw this.#refusal('a read', response);
  }

  async *list(prefix: string): AsyncGenerator<ListedObject> {
    const query = `list-type=2&prefix=${encodeURIComponent(this.#root + prefix)}`;
    let token: string | undefined;
    do {
      const next = token === undefined ? '' : `&continuation-token=${encodeURIComponent(token)}`;
      const target = `/${this.#location.bucket}?${query}${next}`;
      const response = await this.#send({ method: 'GET', target, headers: {} });
      const page = response.body.toString();
      if (response.status !== 200 || !page.includes('</ListBucketResult>'))
        throw this.#refusal('a listing', response);
      for (const [entry] of page.matchAll(/<Contents>.*?<\/Contents>/gs)) {
        const key = element(entry, 'Key')?.slice(this.#root.length) ?? '';
        yield { key, modifiedMs: Date.parse(element(entry, 'LastModified') ?? '') };
      }
      token = element(page, 'IsTruncated') === 'true' ? element(page, 'NextContinuationToken') : undefined;
    } while (token !== undefined);
  }

  async remove(key: string): Promise<void> {
    const response = await this.#send({ method: 'DELETE', target: this.#targetOf(key), headers: {} });
    if (response.status >= 300 && !isMissing(response)) throw this.#refusal('a deletion', response);
  }

  close(): void {
    this.#isClosed = true;
    this.#client.close();
  }

  #targetOf(key: string): string {
    return pathOf(this.addressOf(key));
  }

  /** Retries after a broken connection or a transient error, but not after a timeout. */
  async #send(request: ByteRequest): Promise<ByteResponse> {
    const hash = Buffer.from(await subtle.digest('SHA-256', request.body ?? EMPTY)).toString('hex');
    for (let attempt = 1; ; attempt++) {
      const signed = await this.#sign(request, hash);
      if (this.#isClosed) throw new ObjectStoreError(`the client of ${this.url} is closed`);
      try {
        const response = await this.#client.request(signed);
        if (attempt === ATTEMPTS || !isPassing(response)) return response;
      } catch (error) {
        const { code, message } = error as NodeJS.ErrnoException;
        if (attempt === ATTEMPTS || error instanceof SilenceError)
          throw new ObjectStoreError(`${this.#name} is not reached: ${code ?? message}`);
      }
      await sleep(this.#runtime, BACKOFF_MS * 2 ** attempt * this.#runtime.random());
    }
  }

  async #sign(request: ByteRequest, bodyHash: string): Promise<ByteRequest> {
    const { endpoint, region, accessKeyId, secretAccessKey } = this.#location;
    const { headers } = await new AwsV4Signer({
      service: 's3',
      region,
      accessKeyId,
      secretAccessKey,
      cache: this.#signingKeys,
      datetime: new Date(this.#runtime.nowMs()).toISOString().replace(/[:-]|\.\d+/g, ''),
      method: request.method,
      url: endpoint + request.target,
      headers: { ...request.headers, 'x-amz-content-sha256': bodyHash },
    }).sign();
    return { ...request, headers: Object.fromEntries(headers) };
  }

  get #name(): string {
    return `${this.url} at ${this.endpoint}`;
  }

  /** Quotes only the error's code, because the rest of the body may repeat the credentials. */
  #refusal(what: string, response: ByteResponse): ObjectStoreError {
    const code = codeOf(response);
    const advice = Object.hasOwn(ADVICE, code) ? `; ${ADVICE[code]}` : '';
    const reason = `${response.status} ${code}`.trim();
    const Failure = response.status < 300 || isPassing(response) ? ObjectStoreError : RefusedRequestError;
    return new Failure(`${this.#name} answered ${what} with ${reason}${advice}`);
  }
}

function pathOf({ bucket, key }: ObjectAddress): string {
  return ['', bucket, ...key.split('/')].map(encodeURIComponent).join('/');
}

function codeOf({ body }: ByteResponse): string {
  return /<Code>([A-Za-z]{1,60})<\/Code>/.exec(body.toString('latin1', 0, 1024))?.[1] ?? '';
}

/** A missing bucket, or a server that is not S3, also gives 404. */
function isMissing(response: ByteResponse): boolean {
  return response.status === 404 && codeOf(response) === 'NoSuchKey';
}

/** Whether the error is transient. 409 means that two conditional writes collided. */
function isPassing({ status }: ByteResponse): boolean {
  return [409, 429, 500, 502, 503, 504].includes(status);
}

const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };

function element(xml: string, name: string): string | undefined {
  return new RegExp(`<${name}>([^<]*)</${name}>`)
    .exec(xml)?.[1]
    ?.replace(/&(?:#(\d+)|(amp|lt|gt|quot|apos));/g, (_, code, entity) =>
      code === undefined ? `${ENTITIES[entity]}` : String.fromCharCode(Number(code)),
    );
}
