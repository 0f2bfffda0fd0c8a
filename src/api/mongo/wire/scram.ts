/** The server side of SCRAM (RFC 5802, RFC 7677): for users, and for the account with any of its keys. */

import { createHash, createHmac } from 'node:crypto';
import {
  mongoAccessOf,
  SCRAM_DIGESTS,
  type ScramCredential,
  scramCredential,
} from '../../../account/index.ts';
import { sameSecret } from '../../../base/index.ts';
import type { ApiContext, ApiKey } from '../../protocol/index.ts';
import { MongoError } from '../bson/index.ts';

/** The minimum that drivers accept. Account keys are random, so stretching them adds nothing. */
const ITERATIONS = 4096;

/** A conversation that awaits the client's proof. */
export interface ScramChallenge {
  readonly mechanism: string;
  readonly digest: string;
  readonly user: string;
  readonly db: string;
  readonly nonce: string;
  readonly clientFirst: string;
  readonly serverFirst: string;
}

export function authenticationFailed(): MongoError {
  return new MongoError('AuthenticationFailed', 'Authentication failed.');
}

interface Identity {
  readonly key: ApiKey;
  readonly userId?: string;
  readonly credential: ScramCredential;
}

/** Verifies clients against the keys and passwords that are valid now. */
export class Scram {
  readonly #context: ApiContext;
  readonly #seed: string;
  /** By mechanism and key. */
  readonly #ofKeys = new Map<string, ScramCredential>();

  constructor(context: ApiContext) {
    this.#context = context;
    this.#seed = context.runtime.uuid();
  }

  /** `name` has the form `DATABASE.USER`. */
  mechanismsOf(name: unknown): string[] {
    const known = mongoAccessOf(this.#context.engine.account).users.find(
      ({ db, user }) => `${db}.${user}` === name,
    );
    return known ? Object.keys(known.credentials) : [...SCRAM_DIGESTS.keys()];
  }

  challenge(mechanism: string, db: string, message: string): ScramChallenge {
    const digest = SCRAM_DIGESTS.get(mechanism);
    if (digest === undefined)
      throw new MongoError('MechanismUnavailable', `Authentication mechanism ${mechanism} is not supported`);
    const [, clientFirst, name = '', clientNonce] = /^[ny],[^,]*,(n=([^,]*),r=([^,]+))$/.exec(message) ?? [];
    const user = name.replaceAll('=2C', ',').replaceAll('=3D', '=');
    const [first] = this.#identities({ mechanism, user, db });
    if (clientFirst === undefined || first === undefined) throw authenticationFailed();
    const nonce = `${clientNonce}${this.#context.runtime.uuid()}`;
    const serverFirst = `r=${nonce},s=${first.credential.salt},i=${first.credential.iterationCount}`;
    return { mechanism, digest, user, db, nonce, clientFirst, serverFirst };
  }

  /** Returns who the client has proved to be, and the server's own proof. */
  verify(challenge: ScramChallenge, message: string): Identity & { serverFinal: string } {
    const [, clientFinal, nonce, proofText = ''] = /^(c=[^,]+,r=([^,]+)),p=([^,]+)$/.exec(message) ?? [];
    if (nonce !== challenge.nonce) throw authenticationFailed();
    const { digest, clientFirst, serverFirst } = challenge;
    const transcript = `${clientFirst},${serverFirst},${clientFinal}`;
    const sign = (key: string) => createHmac(digest, Buffer.from(key, 'base64')).update(transcript).digest();
    for (const identity of this.#identities(challenge)) {
      const { storedKey, serverKey } = identity.credential;
      const signature = sign(storedKey);
      const clientKey = Buffer.from(proofText, 'base64').map((byte, at) => byte ^ (signature[at] ?? 0));
      if (sameSecret(createHash(digest).update(clientKey).digest(), Buffer.from(storedKey, 'base64')))
        return { ...identity, serverFinal: `v=${sign(serverKey).toString('base64')}` };
    }
    throw authenticationFailed();
  }

  /** Whom a name may stand for. All have the same salt. */
  *#identities({
    mechanism,
    user,
    db,
  }: Pick<ScramChallenge, 'mechanism' | 'user' | 'db'>): Generator<Identity> {
    const { account } = this.#context.engine;
    if (user !== account.id) {
      const known = mongoAccessOf(account).users.find((one) => one.user === user && one.db === db);
      const credential = known?.credentials[mechanism];
      if (known && credential) yield { key: { key: '', isReadOnly: false }, userId: known.id, credential };
      return;
    }
    for (const key of this.#context.keys()) {
      const secret = { user, password: key.key, seed: this.#seed, iterationCount: ITERATIONS };
      const credential = this.#ofKeys.get(mechanism + key.key) ?? scramCredential(mechanism, secret);
      this.#ofKeys.set(mechanism + key.key, credential);
      yield { key, credential };
    }
  }
}
