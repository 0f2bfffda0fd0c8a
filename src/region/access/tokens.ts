/** Bearer tokens: those of the configured OpenID issuer, or else those of the development issuer. */
import { type JWTPayload, jwtVerify, SignJWT } from 'jose';
import type { Settings } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { IssuerKeys } from './issuer-keys.ts';

/** A token of the development issuer is valid for one plane only. */
export type Plane = 'data' | 'management';

export interface Identity {
  readonly principal: string;
  readonly groups: readonly string[];
  readonly roles: readonly string[];
  /** Of a development token: the fingerprint of the account key that obtained it. */
  readonly key?: string;
}

const LIFETIME_SECONDS = 3600;
const CLOCK_TOLERANCE_SECONDS = 60;
const DEVELOPMENT_ISSUER = 'orrery';

export class Tokens {
  readonly #runtime: Runtime;
  readonly #secret: Uint8Array;
  readonly #oidc: Settings['oidc'];
  #keys: IssuerKeys | undefined;

  constructor(runtime: Runtime, secret: string, oidc: Settings['oidc']) {
    this.#runtime = runtime;
    this.#secret = Buffer.from(secret, 'base64');
    this.#oidc = oidc;
  }

  /** Issues a development token, as the body of an OAuth response. */
  async issue(plane: Plane, principal: string, key: string): Promise<Record<string, string | number>> {
    const iat = Math.floor(this.#runtime.nowMs() / 1000);
    const claims = {
      iss: DEVELOPMENT_ISSUER,
      aud: plane,
      oid: principal,
      key,
      iat,
      exp: iat + LIFETIME_SECONDS,
    };
    const token = await new SignJWT(claims).setProtectedHeader({ alg: 'HS256' }).sign(this.#secret);
    return { token_type: 'Bearer', expires_in: LIFETIME_SECONDS, access_token: token };
  }

  /** @throws DatabaseError `Unauthorized`, or `ServiceUnavailable` if the issuer's keys cannot be found. */
  async verify(token: string, plane: Plane): Promise<Identity> {
    const { oid, sub, groups, roles, key } = await this.#claims(token, plane).catch((cause: Error) => {
      if (cause instanceof DatabaseError) throw cause;
      const advice = plane === 'data' ? ' For development, see --accept-any-token.' : '';
      throw new DatabaseError('Unauthorized', `The bearer token is not valid: ${cause.message}.${advice}`);
    });
    const principal = oid ?? sub;
    if (typeof principal !== 'string') throw new DatabaseError('Unauthorized', 'The token has no subject.');
    const identity = { principal, groups: textsOf(groups), roles: textsOf(roles) };
    return this.#oidc === undefined ? { ...identity, key: String(key) } : identity;
  }

  async #claims(token: string, plane: Plane): Promise<JWTPayload> {
    const checks = {
      currentDate: new Date(this.#runtime.nowMs()),
      clockTolerance: CLOCK_TOLERANCE_SECONDS,
      requiredClaims: ['exp'],
    };
    if (this.#oidc === undefined) {
      const own = { ...checks, issuer: DEVELOPMENT_ISSUER, audience: plane, algorithms: ['HS256'] };
      return (await jwtVerify(token, this.#secret, own)).payload;
    }
    const { issuer, audiences } = this.#oidc;
    this.#keys ??= new IssuerKeys(this.#runtime, issuer);
    return (await jwtVerify(token, this.#keys.find, { ...checks, issuer, audience: [...audiences] })).payload;
  }
}

function textsOf(claim: unknown): string[] {
  return Array.isArray(claim) ? claim.filter((entry) => typeof entry === 'string') : [];
}
