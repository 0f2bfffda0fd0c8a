/** The signing keys of an OpenID issuer, found by discovery and kept through the issuer's outages. */
import { createRemoteJWKSet, errors, type JWTVerifyGetKey } from 'jose';
import { DatabaseError } from '../../errors/index.ts';
import type { Runtime } from '../../runtime/index.ts';

type KeySet = ReturnType<typeof createRemoteJWKSet>;

const DISCOVERY_TIMEOUT_MS = 5000;
const REFRESH_MS = 10 * 60_000;
/** The token names no usable key. Every other failure of a lookup is the issuer's. */
const TOKEN_FAULTS = [errors.JWKSNoMatchingKey, errors.JWKSMultipleMatchingKeys, errors.JOSENotSupported];

export class IssuerKeys {
  readonly #runtime: Pick<Runtime, 'monotonicMs'>;
  readonly #issuer: string;
  #keySet: Promise<KeySet> | undefined;
  #refreshAtMs: number;

  constructor(runtime: Pick<Runtime, 'monotonicMs'>, issuer: string) {
    this.#runtime = runtime;
    this.#issuer = issuer;
    this.#refreshAtMs = runtime.monotonicMs() + REFRESH_MS;
  }

  /** @throws DatabaseError `ServiceUnavailable` if the key is not cached and the issuer fails. */
  readonly find: JWTVerifyGetKey = async (header, token) => {
    this.#keySet ??= discover(this.#issuer).catch((error: unknown) => {
      this.#keySet = undefined;
      throw error;
    });
    const keySet = await this.#keySet;
    const nowMs = this.#runtime.monotonicMs();
    if (nowMs >= this.#refreshAtMs) {
      this.#refreshAtMs = nowMs + REFRESH_MS;
      // Only a token with an unknown key waits for the refresh. A failed one leaves the cached keys in place.
      keySet.reload().catch(() => undefined);
    }
    return keySet(header, token).catch((cause: unknown) => {
      if (TOKEN_FAULTS.some((kind) => cause instanceof kind)) throw cause;
      const message = `The signing keys of ${this.#issuer} could not be fetched.`;
      throw new DatabaseError('ServiceUnavailable', message, { cause });
    });
  };
}

async function discover(issuer: string): Promise<KeySet> {
  const { name, keysUrl } = await readConfiguration(issuer).catch((cause: unknown) => {
    throw new DatabaseError('ServiceUnavailable', `OpenID discovery at ${issuer} failed.`, { cause });
  });
  // OpenID Connect Discovery, section 4.3.
  if (name !== undefined && name !== issuer) {
    const message = `The issuer calls itself '${name}', but --oidc-issuer is '${issuer}'. Make them equal.`;
    throw new DatabaseError('ServiceUnavailable', message);
  }
  return createRemoteJWKSet(keysUrl, { cacheMaxAge: Number.POSITIVE_INFINITY });
}

async function readConfiguration(issuer: string): Promise<{ name: unknown; keysUrl: URL }> {
  const url = `${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`;
  const response = await fetch(url, { signal: AbortSignal.timeout(DISCOVERY_TIMEOUT_MS) });
  const body = Object(await response.json());
  return { name: body.issuer, keysUrl: new URL(body.jwks_uri) };
}
