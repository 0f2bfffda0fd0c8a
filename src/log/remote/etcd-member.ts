import { HttpClient } from '../../runtime/index.ts';
import { LogEngineError } from './log-engine.ts';

const DEFAULT_PORT = '2379';
const TIMEOUT_MS = 3_000;

/** etcd has refused the request without applying it, and might take it with a new token. */
const UNAUTHORIZED = /invalid auth token|user name is empty|permission denied"|revision .* is old/;
const SIGN_IN = 'etcd has authentication on; put USER:PASSWORD@ before the hosts of the URL';

/** Fixes, keyed by the error message of etcd or TLS, neither of which names the setting at fault. */
const CURES: readonly (readonly [RegExp, string])[] = [
  [/^status 404: 404 page/, "etcd's JSON gateway is off; set enable-grpc-gateway: true in its --config-file"],
  [
    /^status 503: (?!.*etcdserver:)/,
    "etcd's JSON gateway cannot reach its own server; if this lasts, " +
      "give etcd's --cert-file the usage clientAuth as well as serverAuth",
  ],
  [
    /CommonName of client/,
    'when etcd has authentication on, the client certificate must have no common name',
  ],
  [/permission denied"/, "the etcd user needs readwrite on the URL's path, by default the prefix /orrery/"],
  [/database space exceeded/, 'compact and defragment etcd, disarm its alarm, and turn on auto-compaction'],
  [/unable to verify|unable to get|self.signed/, "name etcd's authority with ca=FILE in the URL"],
  [/alert (bad certificate|certificate required)/, 'give cert=FILE and key=FILE of an authority etcd trusts'],
];

/** The JSON gateway of one etcd server. Signs in if the URL has a user. */
export class EtcdMember {
  readonly #client: HttpClient;
  readonly #login: { readonly name: string; readonly password: string } | undefined;
  #token: Promise<string | undefined> | undefined;

  /** @throws if a certificate file cannot be read. */
  constructor({ protocol, hostname, port, searchParams, username, password }: URL) {
    const origin = `${protocol === 'etcds:' ? 'https' : 'http'}://${hostname}:${port || DEFAULT_PORT}`;
    this.#login = username === '' ? undefined : { name: decode(username), password: decode(password) };
    this.#client = new HttpClient(origin, { timeoutMs: TIMEOUT_MS, tls: Object.fromEntries(searchParams) });
  }

  /** Sends the request a second time only if etcd refused its token. */
  async post(path: string, body: object, isRepeat = false): Promise<unknown> {
    const signIn = this.#signIn();
    const token = await signIn;
    try {
      return await this.#client.json('POST', path, body, token ? { authorization: token } : {});
    } catch (error) {
      if (this.#login === undefined || isRepeat || !UNAUTHORIZED.test((error as Error).message)) throw error;
      if (this.#token === signIn) this.#token = undefined;
      return this.post(path, body, true);
    }
  }

  /** The server's release, such as `3.5.21`. */
  async version(): Promise<string> {
    return ((await this.#client.json('GET', '/version')) as { etcdserver: string }).etcdserver;
  }

  /** Describes a failure of `post`, with its fix if one is known. */
  errorOf(error: unknown): LogEngineError {
    const { code, message } = error as NodeJS.ErrnoException;
    const lacksLogin = this.#login === undefined && UNAUTHORIZED.test(message);
    const cure = lacksLogin ? SIGN_IN : CURES.find(([pattern]) => pattern.test(message))?.[1];
    const reason = message?.trim() || code;
    return new LogEngineError(`etcd at ${this.#client.origin}: ${reason}${cure ? ` (${cure})` : ''}`);
  }

  close(): void {
    this.#client.close();
  }

  #signIn(): Promise<string | undefined> | undefined {
    if (this.#login === undefined) return undefined;
    this.#token ??= this.#client.json('POST', '/v3/auth/authenticate', this.#login).then(
      (answer) => (answer as { token: string }).token,
      (error: Error) => {
        // Nodes can get their password before etcd asks for it.
        if (error.message.includes('authentication is not enabled')) return undefined;
        this.#token = undefined;
        throw error;
      },
    );
    return this.#token;
  }
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw new LogEngineError("write a % in etcd's user or password as %25");
  }
}
