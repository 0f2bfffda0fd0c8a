/**
 * A client must not be able to alter a token, for example to raise the number of rows that TOP still allows.
 * So the engine signs each token's position and scope, and `sql` trusts the bare positions inside it. A token
 * without a signature is refused.
 *
 * The secret is random, and lies in the account directory. It does not derive from the account key, because
 * the default key is public, and a new key would end every running query.
 */
import { createHmac, createSecretKey, type KeyObject, timingSafeEqual } from 'node:crypto';

/** The length of the truncated HMAC. Forging one token takes 2^63 requests to a server on average. */
const MARK_BYTES = 8;

/**
 * Signs the tokens that clients hold, such as continuations, so that they cannot be forged or altered. All
 * regions of an account share the secret, so each accepts the tokens of the others.
 */
export class TokenSeal {
  readonly #key: KeyObject;

  constructor(secret: string) {
    this.#key = createSecretKey(Buffer.from(secret));
  }

  /**
   * The signed token, as text for a header. `purpose` is its kind, a space, and everything that it is bound
   * to.
   */
  seal(purpose: string, body: Uint8Array): string {
    return Buffer.concat([body, this.#mark(purpose, body)]).toString('base64url');
  }

  /** The token's body; undefined if this account did not sign it for this purpose. */
  open(purpose: string, token: string): Buffer | undefined {
    const bytes = Buffer.from(token, 'base64url');
    // Base64 decoding is lenient, so accept only the canonical encoding.
    if (bytes.length < MARK_BYTES || bytes.toString('base64url') !== token) return undefined;
    const body = bytes.subarray(0, -MARK_BYTES);
    return timingSafeEqual(this.#mark(purpose, body), bytes.subarray(-MARK_BYTES)) ? body : undefined;
  }

  #mark(purpose: string, body: Uint8Array): Buffer {
    // The length prefix keeps the boundary between the purpose and the body unambiguous.
    const hmac = createHmac('sha256', this.#key).update(`${purpose.length} ${purpose}`).update(body);
    return hmac.digest().subarray(0, MARK_BYTES);
  }
}
