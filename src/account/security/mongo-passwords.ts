/** What SCRAM (RFC 5802) stores in place of a password. It suffices to verify a client, not to act as one. */
import { createHash, createHmac, pbkdf2Sync } from 'node:crypto';

/** The salt and the keys are in base64. */
export interface ScramCredential {
  readonly iterationCount: number;
  readonly salt: string;
  readonly storedKey: string;
  readonly serverKey: string;
}

export const SCRAM_DIGESTS: ReadonlyMap<string, string> = new Map([
  ['SCRAM-SHA-256', 'sha256'],
  ['SCRAM-SHA-1', 'sha1'],
]);

interface Secret {
  readonly user: string;
  readonly password: string;
  /** Random text for the salt. */
  readonly seed: string;
  /** For SCRAM-SHA-1: the password is already MongoDB's MD5 of the user and password. */
  readonly isDigested?: boolean;
  /** MongoDB's by default. */
  readonly iterationCount?: number;
}

export function scramCredential(mechanism: string, secret: Secret): ScramCredential {
  const { user, password, seed, isDigested } = secret;
  const isSha1 = mechanism === 'SCRAM-SHA-1';
  const [digest, length] = isSha1 ? ['sha1', 20] : ['sha256', 32];
  const { iterationCount = isSha1 ? 10_000 : 15_000 } = secret;
  const digested = isDigested
    ? password
    : createHash('md5').update(`${user}:mongo:${password}`).digest('hex');
  // The C driver demands a salt four bytes shorter than the digest.
  const salt = createHash(digest).update(seed).digest().subarray(4);
  const salted = pbkdf2Sync(isSha1 ? digested : prepared(password), salt, iterationCount, length, digest);
  const hmac = (text: string) => createHmac(digest, salted).update(text).digest();
  return {
    iterationCount,
    salt: salt.toString('base64'),
    storedKey: createHash(digest).update(hmac('Client Key')).digest('base64'),
    serverKey: hmac('Server Key').toString('base64'),
  };
}

/** The mappings of SASLprep (RFC 4013), which a driver applies too. */
function prepared(password: string): string {
  return password
    .replace(/[\p{Zs}\u200b]/gu, ' ')
    .replace(/[\u00ad\u1806\u200c\u2060\ufeff]|\u034f|\u200d|[\u180b-\u180d]|[\ufe00-\ufe0f]/g, '')
    .normalize('NFKC');
}
