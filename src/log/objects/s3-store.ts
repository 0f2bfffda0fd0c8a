import { subtle } from 'node:crypto';
import { AwsV4Signer } from 'aws4fetch';
import type { S3Keys, S3Location } from '../../base/index.ts';
import {
  type ByteRequest,
  type ByteResponse,
  type Disk,
  type Runtime,
  readWholeFile,
} from '../../runtime/index.ts';
import { AssumedRole } from './assumed-role.ts';
import {
  type ByteRange,
  type ListedObject,
  type ObjectAddress,
  type ObjectStore,
  ObjectStoreError,
  type StoredObject,
} from './object-store.ts';
import {
  type ClientOptions,
  codeOf,
  conditionHeader,
  isFolderMarker,
  pathOf,
  rangeHeader,
  rootOf,
  StoreClient,
} from './store-client.ts';

const ADVICE = {
  AccessDenied: "check the credentials and the bucket's policy",
  AuthorizationHeaderMalformed: 'check AWS_REGION',
  ExpiredToken: 'renew the credentials; those in AWS_SHARED_CREDENTIALS_FILE need no restart',
  InvalidAccessKeyId: 'check AWS_ACCESS_KEY_ID, and AWS_SESSION_TOKEN if the key is temporary',
  InvalidToken: 'check AWS_SESSION_TOKEN',
  NoSuchBucket: 'create the bucket',
  PermanentRedirect: "set AWS_ENDPOINT_URL to the endpoint of the bucket's region",
  RequestTimeTooSkewed: "check this machine's clock",
  SignatureDoesNotMatch: 'check AWS_SECRET_ACCESS_KEY',
};

interface Listing {
  readonly Contents: readonly { readonly Key?: string; readonly LastModified?: string }[];
  readonly IsTruncated: string;
  readonly NextContinuationToken: string;
}

/** S3's REST API with path-style addresses. The signature covers each body, so the server verifies it. */
export class S3Store implements ObjectStore {
  readonly url: string;
  readonly endpoint: string;
  readonly #runtime: Runtime;
  readonly #location: S3Location;
  readonly #disk: Disk | undefined;
  readonly #client: StoreClient;
  /** The prefix of every key. */
  readonly #root: string;
  readonly #signingKeys = new Map<string, ArrayBuffer>();
  #role: AssumedRole | undefined;

  constructor(runtime: Runtime, location: S3Location, options: ClientOptions = {}) {
    const { bucket, prefix, endpoint } = location;
    this.url = `s3://${bucket}${prefix && `/${prefix}`}`;
    this.endpoint = endpoint;
    this.#runtime = runtime;
    this.#location = location;
    this.#disk = options.disk;
    this.#root = prefix && `${prefix}/`;
    // 409 means that two conditional writes collided. A file may yet get new credentials.
    const isPassing = (response: ByteResponse) =>
      response.status === 409 ||
      (response.status === 400 && codeOf(response) === 'RequestTimeout') ||
      (response.status === 400 && 'profile' in location && codeOf(response) === 'ExpiredToken');
    const sign = (request: ByteRequest) => this.#sign(request);
    this.#client = new StoreClient(
      runtime,
      { url: this.url, endpoint, advice: ADVICE, isPassing, sign },
      options,
    );
  }

  async put(key: string, body: Uint8Array): Promise<void> {
    const response = await this.#send('PUT', key, {}, body);
    if (response.status !== 200) throw this.#client.refusal('a write', response);
  }

  addressOf(key: string): ObjectAddress {
    return { bucket: this.#location.bucket, key: this.#root + key };
  }

  async copy(source: ObjectAddress, key: string): Promise<void> {
    const response = await this.#send('PUT', key, { 'x-amz-copy-source': pathOf(source) });
    // S3 reports a late failure of a copy in the body of a 200 response.
    if (response.status !== 200 || rootOf(response, 'CopyObjectResult') === undefined)
      throw this.#client.refusal(`a copy from the bucket ${source.bucket}`, response);
  }

  async replace(key: string, body: Uint8Array, etag: string | undefined): Promise<string | undefined> {
    const response = await this.#send('PUT', key, conditionHeader(etag), body);
    if (response.status === 412 || isMissing(response)) return undefined;
    if (response.status === 200 && response.headers.etag !== undefined) return response.headers.etag;
    throw this.#client.refusal('a conditional write', response);
  }

  async get(key: string, range?: ByteRange): Promise<StoredObject | undefined> {
    const response = await this.#send('GET', key, rangeHeader(range));
    return isMissing(response) ? undefined : this.#client.objectIn(response, range);
  }

  async *list(prefix: string): AsyncGenerator<ListedObject> {
    const query = `list-type=2&prefix=${encodeURIComponent(this.#root + prefix)}`;
    let token: string | undefined;
    do {
      const next = token === undefined ? '' : `&continuation-token=${encodeURIComponent(token)}`;
      const target = `/${this.#location.bucket}?${query}${next}`;
      const response = await this.#client.send({ method: 'GET', target, headers: {} });
      const page = rootOf<Listing>(response, 'ListBucketResult');
      if (response.status !== 200 || page === undefined) throw this.#client.refusal('a listing', response);
      for (const { Key = '', LastModified = '' } of page.Contents ?? [])
        if (!isFolderMarker(Key))
          yield { key: Key.slice(this.#root.length), modifiedMs: Date.parse(LastModified) };
      token = page.IsTruncated === 'true' ? page.NextContinuationToken : undefined;
    } while (token !== undefined);
  }

  async remove(key: string): Promise<void> {
    const response = await this.#send('DELETE', key, {});
    if (response.status >= 300 && !isMissing(response)) throw this.#client.refusal('a deletion', response);
  }

  close(): void {
    this.#client.close();
    this.#role?.close();
  }

  #send(method: string, key: string, headers: ByteRequest['headers'], body?: Uint8Array) {
    return this.#client.send({ method, target: pathOf(this.addressOf(key)), headers, body });
  }

  async #sign(request: ByteRequest): Promise<ByteRequest> {
    const hash = Buffer.from(
      await subtle.digest('SHA-256', (request.body ?? Buffer.alloc(0)) as Uint8Array<ArrayBuffer>),
    ).toString('hex');
    const { accessKeyId, secretAccessKey, sessionToken } = await this.#keys();
    const { headers } = await new AwsV4Signer({
      service: 's3',
      region: this.#location.region,
      accessKeyId,
      secretAccessKey,
      ...(sessionToken && { sessionToken }),
      cache: this.#signingKeys,
      datetime: new Date(this.#runtime.nowMs()).toISOString().replace(/[:-]|\.\d+/g, ''),
      method: request.method,
      url: this.endpoint + request.target,
      headers: { ...request.headers, 'x-amz-content-sha256': hash },
    }).sign();
    return { ...request, headers: Object.fromEntries(headers) };
  }

  /** Reads a credentials file for each request, since another program renews it. */
  async #keys(): Promise<S3Keys> {
    if ('roleArn' in this.#location) {
      this.#role ??= new AssumedRole(this.#runtime, this.#location, this.#disk);
      return this.#role.keys();
    }
    if (!('profile' in this.#location)) return this.#location;
    const { credentialsFile: path, profile } = this.#location;
    const text = this.#disk ? await readWholeFile(this.#disk, path).then(String, () => '') : '';
    const section = text.split(/^\s*\[/m).find((one) => one.startsWith(`${profile}]`)) ?? '';
    const read = (name: string) =>
      new RegExp(`^\\s*aws_${name}[ \\t]*=[ \\t]*([!-~]+)`, 'im').exec(section)?.[1];
    const [accessKeyId, secretAccessKey] = [read('access_key_id'), read('secret_access_key')];
    if (accessKeyId === undefined || secretAccessKey === undefined)
      throw new ObjectStoreError(`${path} is unreadable, or has no keys in [${profile}]`);
    return { accessKeyId, secretAccessKey, sessionToken: read('session_token') ?? '' };
  }
}

/** A missing bucket, or a server that is not S3, also gives 404. */
function isMissing(response: ByteResponse): boolean {
  return response.status === 404 && codeOf(response) === 'NoSuchKey';
}
