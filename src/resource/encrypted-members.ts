/**
 * Keeps plain text out of the paths that a container's `clientEncryptionPolicy` names. The check looks at the
 * values, so it holds for every kind of write, and a client without the keys can still move ciphertext.
 */
import { isNested, type Json, type JsonObject } from '../base/index.ts';
import { DatabaseError } from '../errors/index.ts';

/** Ciphertext has a byte for the type, the algorithm's version, a MAC and an IV, and then blocks of AES. */
const CIPHERTEXT = { version: 1, headerBytes: 1 + 1 + 32 + 16, blockBytes: 16 };
/** An id has the alphabet of URLs. */
const BASE64 = /^[\w+/-]+={0,2}$/;

/** @throws DatabaseError `BadRequest` if one of the members `names` holds plain text. */
export function demandEncrypted(item: JsonObject, names: readonly string[]): void {
  const plain = names.find((name) => Object.hasOwn(item, name) && !isEncrypted(item[name] as Json));
  if (plain === undefined) return;
  throw new DatabaseError(
    'BadRequest',
    "Collection has ClientEncryptionPolicy set, but the document to be written isn't encrypted. " +
      `Write '/${plain}' with a client that has encryption enabled.`,
  );
}

/** Clients encrypt each scalar of an array or object by itself, and leave null as it is. */
function isEncrypted(value: Json): boolean {
  if (isNested(value)) return Object.values(value).every(isEncrypted);
  if (typeof value !== 'string' || !BASE64.test(value)) return value === null;
  const bytes = Buffer.from(value, 'base64');
  const cipherBytes = bytes.length - CIPHERTEXT.headerBytes;
  return bytes[1] === CIPHERTEXT.version && cipherBytes > 0 && cipherBytes % CIPHERTEXT.blockBytes === 0;
}
