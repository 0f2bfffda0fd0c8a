import { createHmac, createSecretKey, type KeyObject, timingSafeEqual } from 'node:crypto';

/** Whoever guesses a mark has to ask a server, 2^63 times on average, and has then won one token. */
const MARK_BYTES = 8;

/**
 * Keeps what clients hold for us from being made or changed by anybody else. All regions of an account have
 * its secret, so each opens what another one sealed.
 */
export class TokenSeal {
  readonly #key: KeyObject;

  constructor(secret: string) {
    this.#key = createSecretKey(Buffer.from(secret));
  }

  /** Text for a header. `purpose`: its kind and a space, then all that it is good for. */
  seal(purpose: string, body: Uint8Array): string {
    return Buffer.concat([body, this.#mark(purpose, body)]).toString('base64url');
  }

  /** The body; undefined when the token was not made by this account, or for another purpose. */
  open(purpose: string, token: string): Buffer | undefined {
    const bytes = Buffer.from(token, 'base64url');
    // Decoding is lenient; there must be one spelling only.
    if (bytes.length < MARK_BYTES || bytes.toString('base64url') !== token) return undefined;
    const body = bytes.subarray(0, -MARK_BYTES);
    return timingSafeEqual(this.#mark(purpose, body), bytes.subarray(-MARK_BYTES)) ? body : undefined;
  }

  #mark(purpose: string, body: Uint8Array): Buffer {
    // The length tells where the purpose ends: what follows cannot be taken for a part of it.
    const hmac = createHmac('sha256', this.#key).update(`${purpose.length} ${purpose}`).update(body);
    return hmac.digest().subarray(0, MARK_BYTES);
  }
}
