/**
 * Authenticated encryption with AES-256-GCM. A sealed message is
 *
 *   key id (6) | CRC-32 of the id (4) | salt (16) | counter u32 | ciphertext | tag (16)
 *
 * A writer derives a session key from the key and a random salt, and counts its nonces. Random nonces would
 * be safe for only 2^32 messages, which a busy log reaches. The CRC tells an unknown key from a damaged id.
 */
import { createCipheriv, createDecipheriv, createHmac } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { assert, WeightedCache } from '../../base/index.ts';
import type { Runtime } from '../../runtime/index.ts';

export const KEY_BYTES = 32;
const CIPHER = 'aes-256-gcm';
const ID_BYTES = 6;
const SALT_OFFSET = ID_BYTES + 4;
const COUNTER_OFFSET = SALT_OFFSET + 16;
const HEADER_BYTES = COUNTER_OFFSET + 4;
const TAG_BYTES = 16;
const NONCE_BYTES = 12;
/** A sealed message is this much longer than its content. */
export const SEAL_BYTES = HEADER_BYTES + TAG_BYTES;
const SESSION_MESSAGES_MAX = 2 ** 20;
const CACHED_SESSIONS = 64;

/** A key file is invalid, or lacks a key. Never damage: the data is intact. The message holds no secret. */
export class EncryptionKeyError extends Error {
  override name = 'EncryptionKeyError';
}

export class MissingKeyError extends EncryptionKeyError {
  readonly keyId: string;

  constructor(keyId: string) {
    super(`the data is encrypted with the unknown key ${keyId}`);
    this.keyId = keyId;
  }
}

/** `context` names the place of a message, which does not open anywhere else. */
export interface Cipher {
  seal(content: Uint8Array, context: string): Buffer;
  /** Undefined if the message is damaged or forged. @throws MissingKeyError */
  open(sealed: Buffer, context: string): Buffer | undefined;
}

interface Session {
  /** A message's header up to its counter. */
  readonly prefix: Buffer;
  readonly key: Buffer;
  count: number;
}

/** Seals with its first key, and opens with any. */
export class Keyring implements Cipher {
  readonly keys: readonly Buffer[];
  /** The public names of the keys, in their order. */
  readonly ids: readonly string[];
  readonly #runtime: Pick<Runtime, 'uuid'>;
  readonly #sessionKeys = new WeightedCache<string, Buffer>(CACHED_SESSIONS);
  #session: Session | undefined;

  constructor(runtime: Pick<Runtime, 'uuid'>, keys: readonly Buffer[]) {
    assert(
      keys.every(({ length }) => length === KEY_BYTES),
      'a key has 256 bits',
    );
    this.#runtime = runtime;
    this.keys = keys;
    this.ids = keys.map((key) => derive(key, 'key id').toString('hex', 0, ID_BYTES));
  }

  seal(content: Uint8Array, context: string): Buffer {
    if (this.#session === undefined || this.#session.count === SESSION_MESSAGES_MAX)
      this.#session = this.#beginSession();
    const header = Buffer.concat([this.#session.prefix], HEADER_BYTES);
    header.writeUInt32BE(this.#session.count++, COUNTER_OFFSET);
    const cipher = createCipheriv(CIPHER, this.#session.key, nonceOf(header)).setAAD(Buffer.from(context));
    return Buffer.concat([header, cipher.update(content), cipher.final(), cipher.getAuthTag()]);
  }

  open(sealed: Buffer, context: string): Buffer | undefined {
    if (sealed.length < SEAL_BYTES || sealed.readUInt32BE(ID_BYTES) !== crc32(sealed.subarray(0, ID_BYTES)))
      return undefined;
    const decipher = createDecipheriv(CIPHER, this.#sessionKeyOf(sealed), nonceOf(sealed));
    decipher.setAAD(Buffer.from(context)).setAuthTag(sealed.subarray(-TAG_BYTES));
    const content = decipher.update(sealed.subarray(HEADER_BYTES, -TAG_BYTES));
    try {
      decipher.final();
      return content;
    } catch {
      return undefined;
    }
  }

  #beginSession(): Session {
    const [id] = this.ids;
    assert(id !== undefined, 'only a keyring with a key seals');
    const prefix = Buffer.alloc(COUNTER_OFFSET);
    prefix.write(id, 'hex');
    prefix.writeUInt32BE(crc32(prefix.subarray(0, ID_BYTES)), ID_BYTES);
    prefix.write(this.#runtime.uuid().replaceAll('-', ''), SALT_OFFSET, 'hex');
    return { prefix, key: this.#sessionKeyOf(prefix), count: 0 };
  }

  #sessionKeyOf(sealed: Buffer): Buffer {
    const session = sealed.toString('hex', 0, COUNTER_OFFSET);
    const known = this.#sessionKeys.get(session);
    if (known !== undefined) return known;
    const key = this.keys[this.ids.indexOf(keyIdOf(sealed))];
    if (key === undefined) throw new MissingKeyError(keyIdOf(sealed));
    const derived = derive(key, `session ${session}`);
    this.#sessionKeys.set(session, derived, 1);
    return derived;
  }
}

/** The id of the key that has sealed a message. */
export function keyIdOf(sealed: Buffer): string {
  return sealed.toString('hex', 0, ID_BYTES);
}

function nonceOf(header: Buffer): Buffer {
  return header.subarray(HEADER_BYTES - NONCE_BYTES, HEADER_BYTES);
}

function derive(key: Buffer, purpose: string): Buffer {
  return createHmac('sha256', key).update(`orrery ${purpose}`).digest();
}
