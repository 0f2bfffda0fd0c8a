/** Encrypts temporary files with a key that exists only in memory, so a crash leaves nothing readable. */
import { createCipheriv, createHmac } from 'node:crypto';
import { asBuffer, assert } from '../../base/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { BlobStore } from '../blob-store.ts';
import type { Log } from '../log.ts';
import { newKey } from './data-keys.ts';
import { Keyring } from './keyring.ts';
import { SealedBlobs } from './sealed-blobs.ts';

const CONTEXT = 'temporary';
const IV_BYTES = 16;

export class TemporaryKey {
  readonly #keyring: Keyring;
  readonly #ivKey: Buffer;
  readonly #nameKey: Buffer;

  constructor(runtime: Pick<Runtime, 'uuid'>) {
    this.#keyring = new Keyring(runtime, [newKey(runtime)]);
    this.#ivKey = newKey(runtime);
    this.#nameKey = newKey(runtime);
  }

  seal(content: Uint8Array): Buffer {
    return this.#keyring.seal(content, CONTEXT);
  }

  open(sealed: Uint8Array): Buffer {
    const content = this.#keyring.open(asBuffer(sealed), CONTEXT);
    assert(content !== undefined, 'no other program alters a temporary file');
    return content;
  }

  /** Equal names give equal bytes, so that they can be looked up: the IV is a keyed hash of the name. */
  sealName(name: Uint8Array): Buffer {
    const iv = createHmac('sha256', this.#ivKey).update(name).digest().subarray(0, IV_BYTES);
    return Buffer.concat([iv, this.#crypt(iv, name)]);
  }

  openName(sealed: Uint8Array): Buffer {
    return this.#crypt(sealed.subarray(0, IV_BYTES), sealed.subarray(IV_BYTES));
  }

  sealBlobs(blobs: BlobStore): BlobStore {
    return new SealedBlobs(blobs, this.#keyring);
  }

  sealLog(log: Log): Log {
    return {
      failed: log.failed,
      tail: (partition) => log.tail(partition),
      head: (partition) => log.head(partition),
      append: (partition, tail, entries) => log.append(partition, tail, entries.map(this.seal, this)),
      read: async (...range) => (await log.read(...range)).map(this.open, this),
      trim: (partition, lsn) => log.trim(partition, lsn),
      startAt: (partition, lsn) => log.startAt(partition, lsn),
      drop: (partition) => log.drop(partition),
      partitions: () => log.partitions(),
      atomically: (work, mayWait) => log.atomically(work, mayWait),
      onDurable: (listener) => log.onDurable(listener),
      close: () => log.close(),
    };
  }

  #crypt(iv: Uint8Array, bytes: Uint8Array): Buffer {
    return createCipheriv('aes-256-ctr', this.#nameKey, iv).update(bytes);
  }
}
