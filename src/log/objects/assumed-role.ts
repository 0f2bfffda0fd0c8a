import type { S3Keys, WebIdentity } from '../../base/index.ts';
import { type Disk, HttpClient, type Runtime } from '../../runtime/index.ts';
import { ObjectStoreError } from './object-store.ts';
import { rootOf } from './store-client.ts';
import { tokenFileReader } from './token-file.ts';

const TIMEOUTS = { silenceMs: 10_000, timeoutMs: 150_000 };
const RENEWAL = { beforeMs: 300_000, retryMs: 30_000 };

interface Assumed {
  readonly AssumeRoleWithWebIdentityResult: { readonly Credentials?: Record<string, string> };
}

/** Temporary keys from STS's `AssumeRoleWithWebIdentity`, as for a service account of Kubernetes. */
export class AssumedRole {
  readonly #runtime: Runtime;
  readonly #identity: WebIdentity;
  readonly #readToken: () => Promise<string>;
  readonly #client: HttpClient;
  #held: { readonly keys: S3Keys; readonly expiryMs: number; renewalMs: number } | undefined;
  #renewing: Promise<S3Keys> | undefined;

  constructor(runtime: Runtime, identity: WebIdentity, disk: Disk | undefined) {
    this.#runtime = runtime;
    this.#identity = identity;
    this.#readToken = tokenFileReader(disk, identity.tokenFile);
    this.#client = new HttpClient(identity.stsEndpoint, TIMEOUTS);
  }

  /** While STS fails, the last keys serve until they expire. */
  async keys(): Promise<S3Keys> {
    const held = this.#held;
    if (held !== undefined && this.#runtime.nowMs() < held.renewalMs) return held.keys;
    this.#renewing ??= this.#assume().finally(() => {
      this.#renewing = undefined;
    });
    return this.#renewing.catch((error: unknown) => {
      if (held === undefined || this.#runtime.nowMs() >= held.expiryMs) throw error;
      held.renewalMs = Math.min(held.expiryMs, this.#runtime.nowMs() + RENEWAL.retryMs);
      return held.keys;
    });
  }

  close(): void {
    this.#client.close();
  }

  async #assume(): Promise<S3Keys> {
    const { roleArn, sessionName, stsEndpoint } = this.#identity;
    const form = new URLSearchParams({
      Action: 'AssumeRoleWithWebIdentity',
      Version: '2011-06-15',
      RoleArn: roleArn,
      RoleSessionName: sessionName,
      WebIdentityToken: await this.#readToken(),
    });
    const headers = { 'content-type': 'application/x-www-form-urlencoded' };
    const response = await this.#client
      .request({ method: 'POST', target: '/', headers, body: Buffer.from(String(form)) })
      .catch(({ code, message }: NodeJS.ErrnoException) => {
        throw new ObjectStoreError(`STS at ${stsEndpoint} does not answer (${code ?? message})`);
      });
    const result = rootOf<Assumed>(
      response,
      'AssumeRoleWithWebIdentityResponse',
    )?.AssumeRoleWithWebIdentityResult;
    const read = (name: string): string => String(result?.Credentials?.[name] ?? '').trim();
    const expiryMs = Date.parse(read('Expiration'));
    if (response.status !== 200 || Number.isNaN(expiryMs)) {
      // The rest of the body may repeat the token.
      const code = /<Code>(\w{1,60})</.exec(response.body.toString())?.[1] ?? 'and no keys';
      throw new ObjectStoreError(`STS answered ${response.status} ${code}; check AWS_ROLE_ARN and the token`);
    }
    const keys = {
      accessKeyId: read('AccessKeyId'),
      secretAccessKey: read('SecretAccessKey'),
      sessionToken: read('SessionToken'),
    };
    this.#held = { keys, expiryMs, renewalMs: expiryMs - RENEWAL.beforeMs };
    return keys;
  }
}
