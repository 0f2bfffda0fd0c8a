import { createHmac } from 'node:crypto';
import type { BlobLocation } from '../../base/index.ts';
import { type ByteRequest, type ByteResponse, type Runtime, sleep } from '../../runtime/index.ts';
import type { ByteRange, ListedObject, ObjectAddress, ObjectStore, StoredObject } from './object-store.ts';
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
import { tokenFileReader } from './token-file.ts';

const VERSION = '2021-08-06';
const BLOCK_BLOB = { 'x-ms-blob-type': 'BlockBlob' };
const COPY_POLLS = { count: 600, everyMs: 200 };
/** The standard headers of a Shared Key signature, in its order. */
const SIGNED = [
  ...['content-encoding', 'content-language', 'content-length', 'content-md5', 'content-type', 'date'],
  ...['if-modified-since', 'if-match', 'if-none-match', 'if-unmodified-since', 'range'],
];
const ADVICE = {
  AuthenticationFailed: "check AZURE_STORAGE_CONNECTION_STRING and this machine's clock",
  AuthorizationFailure: "check AZURE_STORAGE_CONNECTION_STRING and the storage account's firewall",
  AuthorizationPermissionMismatch: "check the signature's permissions, or the token's role",
  InvalidAuthenticationInfo: 'renew the token in AccessTokenFile',
  ContainerNotFound: 'create the container',
};

interface Listing {
  readonly Blobs: { Blob?: { Name?: string; Properties?: { 'Last-Modified'?: string } }[] };
  readonly NextMarker: string;
}

/** The REST API of Azure Blob Storage, with an account key, a shared access signature or an Entra token. */
export class AzureStore implements ObjectStore {
  readonly url: string;
  readonly endpoint: string;
  readonly #runtime: Runtime;
  readonly #location: BlobLocation;
  readonly #client: StoreClient;
  /** The prefix of every key. */
  readonly #root: string;

  constructor(runtime: Runtime, location: BlobLocation, options: ClientOptions = {}) {
    const { bucket, prefix, endpoint } = location;
    this.url = `azblob://${bucket}${prefix && `/${prefix}`}`;
    this.endpoint = endpoint;
    this.#runtime = runtime;
    this.#location = location;
    this.#root = prefix && `${prefix}/`;
    const readToken = 'tokenFile' in location ? tokenFileReader(options.disk, location.tokenFile) : undefined;
    const sign = async (request: ByteRequest) => this.#sign(request, await readToken?.());
    // The file may yet get a new token.
    const isPassing = ({ status }: ByteResponse) => status === 401 && readToken !== undefined;
    const dialect = { url: this.url, endpoint, advice: ADVICE, isPassing, sign };
    this.#client = new StoreClient(runtime, dialect, options);
  }

  addressOf(key: string): ObjectAddress {
    return { bucket: this.#location.bucket, key: this.#root + key };
  }

  async put(key: string, body: Uint8Array): Promise<void> {
    const response = await this.#send('PUT', key, BLOCK_BLOB, body);
    if (response.status !== 201) throw this.#client.refusal('a write', response);
  }

  /** The server may answer before it has finished. */
  async copy(source: ObjectAddress, key: string): Promise<void> {
    let response = await this.#send('PUT', key, { 'x-ms-copy-source': this.#urlOf(pathOf(source)).href });
    const status = () => response.headers['x-ms-copy-status'];
    for (let poll = 0; status() === 'pending' && poll < COPY_POLLS.count; poll++) {
      await sleep(this.#runtime, COPY_POLLS.everyMs);
      response = await this.#send('HEAD', key, {});
    }
    if (status() !== 'success')
      throw this.#client.refusal(`a copy from the container ${source.bucket}`, response);
  }

  async replace(key: string, body: Uint8Array, etag: string | undefined): Promise<string | undefined> {
    const response = await this.#send('PUT', key, { ...BLOCK_BLOB, ...conditionHeader(etag) }, body);
    if (response.status === 201 && response.headers.etag !== undefined) return response.headers.etag;
    if (['ConditionNotMet', 'BlobAlreadyExists', 'BlobNotFound'].includes(codeOf(response))) return undefined;
    throw this.#client.refusal('a conditional write', response);
  }

  async get(key: string, range?: ByteRange): Promise<StoredObject | undefined> {
    const response = await this.#send('GET', key, rangeHeader(range));
    return isMissing(response) ? undefined : this.#client.objectIn(response, range);
  }

  async *list(prefix: string): AsyncGenerator<ListedObject> {
    const query = `restype=container&comp=list&prefix=${encodeURIComponent(this.#root + prefix)}`;
    let marker = '';
    do {
      const target = `/${this.#location.bucket}?${query}${marker && `&marker=${encodeURIComponent(marker)}`}`;
      const response = await this.#client.send({ method: 'GET', target, headers: {} });
      const page = rootOf<Listing>(response, 'EnumerationResults');
      if (response.status !== 200 || page === undefined) throw this.#client.refusal('a listing', response);
      for (const { Name = '', Properties } of page.Blobs?.Blob ?? [])
        if (!isFolderMarker(Name))
          yield {
            key: Name.slice(this.#root.length),
            modifiedMs: Date.parse(Properties?.['Last-Modified'] ?? ''),
          };
      marker = page.NextMarker ?? '';
    } while (marker !== '');
  }

  async remove(key: string): Promise<void> {
    const response = await this.#send('DELETE', key, {});
    if (response.status >= 300 && !isMissing(response)) throw this.#client.refusal('a deletion', response);
  }

  close(): void {
    this.#client.close();
  }

  #send(method: string, key: string, headers: ByteRequest['headers'], body?: Uint8Array) {
    return this.#client.send({ method, target: pathOf(this.addressOf(key)), headers, body });
  }

  #urlOf(target: string): URL {
    const location = this.#location;
    if (!('sharedAccessSignature' in location)) return new URL(this.endpoint + target);
    const separator = target.includes('?') ? '&' : '?';
    return new URL(this.endpoint + target + separator + location.sharedAccessSignature);
  }

  /** learn.microsoft.com/rest/api/storageservices/authorize-with-shared-key */
  #sign(request: ByteRequest, token: string | undefined): ByteRequest {
    const { pathname, search, searchParams } = this.#urlOf(request.target);
    const headers: Record<string, string> = {
      ...request.headers,
      ...(request.body?.length && { 'content-length': String(request.body.length) }),
      'x-ms-date': new Date(this.#runtime.nowMs()).toUTCString(),
      'x-ms-version': VERSION,
      ...(token && { authorization: `Bearer ${token}` }),
    };
    if ('account' in this.#location) {
      const { account, accountKey } = this.#location;
      const lines = (pairs: [string, string][]) => pairs.map((pair) => pair.join(':')).sort();
      const text = [
        request.method,
        ...SIGNED.map((name) => headers[name] ?? ''),
        ...lines(Object.entries(headers).filter(([name]) => name.startsWith('x-ms-'))),
        `/${account}${pathname}`,
        ...lines([...searchParams]),
      ].join('\n');
      const signature = createHmac('sha256', Buffer.from(accountKey, 'base64')).update(text).digest('base64');
      headers.authorization = `SharedKey ${account}:${signature}`;
    }
    return { ...request, target: pathname + search, headers };
  }
}

/** A missing container also gives 404. */
function isMissing(response: ByteResponse): boolean {
  return response.status === 404 && codeOf(response) === 'BlobNotFound';
}
