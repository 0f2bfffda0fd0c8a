/** The server side of SCRAM (RFC 5802, RFC 7677). The user is the account, the password any of its keys. */

import { createHash, createHmac, pbkdf2Sync } from 'node:crypto';
import { sameSecret } from '../../../base/index.ts';
import type { ApiContext, ApiKey } from '../../protocol/index.ts';
import { MongoError } from '../bson/index.ts';

export const SCRAM_DIGESTS: ReadonlyMap<string, string> = new Map([
  ['SCRAM-SHA-256', 'sha256'],
  ['SCRAM-SHA-1', 'sha1'],
]);
/** The minimum that drivers accept. Account keys are random, so stretching them adds nothing. */
const ITERATIONS = 4096;

/** A conversation that awaits the client's proof. */
export interface ScramChallenge {
  readonly digest: string;
  readonly nonce: string;
  readonly clientFirst: string;
  readonly serverFirst: string;
}

export function authenticationFailed(): MongoError {
  return new MongoError('AuthenticationFailed', 'Authentication failed.');
}

/** Verifies clients against the keys that are valid now. */
export class Scram {
  readonly #context: ApiContext;
  readonly #salt: Buffer;
  readonly #saltedPasswords = new Map<string, Buffer>();

  constructor(context: ApiContext) {
    this.#context = context;
    this.#salt = createHash('sha224').update(context.runtime.uuid()).digest();
  }

  challenge(mechanism: string, message: string): ScramChallenge {
    const digest = SCRAM_DIGESTS.get(mechanism);
    if (digest === undefined)
      throw new MongoError('MechanismUnavailable', `Authentication mechanism ${mechanism} is not supported`);
    const [, clientFirst, user, clientNonce] = /^[ny],[^,]*,(n=([^,]*),r=([^,]+))$/.exec(message) ?? [];
    if (clientFirst === undefined || user !== this.#context.engine.account.id) throw authenticationFailed();
    const nonce = `${clientNonce}${this.#context.runtime.uuid()}`;
    const serverFirst = `r=${nonce},s=${this.#saltOf(digest).toString('base64')},i=${ITERATIONS}`;
    return { digest, nonce, clientFirst, serverFirst };
  }

  /** Returns the key that the client proved to know, and the server's own proof. */
  verify(challenge: ScramChallenge, message: string): { key: ApiKey; serverFinal: string } {
    const [, clientFinal, nonce, proofText = ''] = /^(c=[^,]+,r=([^,]+)),p=([^,]+)$/.exec(message) ?? [];
    if (nonce !== challenge.nonce) throw authenticationFailed();
    const { digest, clientFirst, serverFirst } = challenge;
    const hmac = (secret: Buffer, text: string) => createHmac(digest, secret).update(text).digest();
    const transcript = `${clientFirst},${serverFirst},${clientFinal}`;
    const proof = Buffer.from(proofText, 'base64');
    for (const key of this.#context.keys()) {
      const salted = this.#saltedPassword(digest, key);
      const clientKey = hmac(salted, 'Client Key');
      const signature = hmac(createHash(digest).update(clientKey).digest(), transcript);
      const expected = clientKey.map((byte, at) => byte ^ (signature[at] as number));
      if (sameSecret(proof, expected))
        return { key, serverFinal: `v=${hmac(hmac(salted, 'Server Key'), transcript).toString('base64')}` };
    }
    throw authenticationFailed();
  }

  /** The C driver demands a salt four bytes shorter than the digest. */
  #saltOf(digest: string): Buffer {
    return digest === 'sha1' ? this.#salt.subarray(0, 16) : this.#salt;
  }

  #saltedPassword(digest: string, { key }: ApiKey): Buffer {
    const user = this.#context.engine.account.id;
    const password = digest === 'sha1' ? createHash('md5').update(`${user}:mongo:${key}`).digest('hex') : key;
    const salt = this.#saltOf(digest);
    const salted =
      this.#saltedPasswords.get(password) ?? pbkdf2Sync(password, salt, ITERATIONS, salt.length + 4, digest);
    this.#saltedPasswords.set(password, salted);
    return salted;
  }
}
