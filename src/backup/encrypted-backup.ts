/**
 * A backup is encrypted as a whole or not at all. The `catalog` of an encrypted one is a plain envelope with
 * the wrapped data keys and the sealed catalog, so one atomic replacement commits both.
 */
import {
  BlobDamagedError,
  type BlobStore,
  type Cipher,
  type DataKeys,
  encodeBlock,
  isRotationDue,
  type Keyring,
  MissingKeyError,
  readSoleBlock,
  rotateDataKeys,
  SealedBlobs,
  unwrapDataKeys,
} from '../log/index.ts';
import type { Runtime } from '../runtime/index.ts';
import { type BackupCatalog, BackupError, CATALOG } from './backup-catalog.ts';

/** Releases that cannot decrypt refuse this format by its number. */
const ENVELOPE_FORMAT = 4;

/** The fields besides `format` are in base64. */
interface Envelope {
  readonly format: number;
  readonly dataKeys: string;
  readonly sealed: string;
}

async function readStored(stored: BlobStore): Promise<Envelope | BackupCatalog> {
  return JSON.parse((await readSoleBlock(stored, CATALOG)).toString());
}

const isEnvelope = (found: Envelope | BackupCatalog): found is Envelope => found.format === ENVELOPE_FORMAT;

/** The blobs of a backup for a restore; `stored` itself if they are plain. @throws EncryptionKeyError */
export async function decrypted(runtime: Runtime, stored: BlobStore, fileKeys: Keyring): Promise<BlobStore> {
  const found = await readStored(stored);
  return isEnvelope(found) ? EncryptedBackup.open(runtime, stored, fileKeys, found) : stored;
}

/**
 * The encrypted backup to continue or begin; undefined without keys. It writes nothing.
 * @throws EncryptionKeyError, and BackupError if there are keys for a plain backup.
 */
export async function encryptedForWriting(
  runtime: Runtime,
  stored: BlobStore,
  fileKeys: Keyring,
): Promise<EncryptedBackup | undefined> {
  const found = (await stored.list()).includes(CATALOG) ? await readStored(stored) : undefined;
  if (found !== undefined && isEnvelope(found)) return EncryptedBackup.open(runtime, stored, fileKeys, found);
  const [id] = fileKeys.ids;
  if (id === undefined) return undefined;
  if (found !== undefined && found.chains?.length !== 0)
    throw new BackupError(
      'the backup there is not encrypted; with --encryption-key-file, back up to a new folder or prefix',
    );
  return new EncryptedBackup(runtime, stored, rotateDataKeys(runtime, fileKeys, id, undefined));
}

export class EncryptedBackup implements BlobStore {
  readonly #runtime: Runtime;
  readonly #stored: BlobStore;
  readonly #sealed: SealedBlobs;
  #keys: DataKeys;
  /** As of the opening, so that a rotation does not disturb a restore. A commit makes it `stale`. */
  #catalog: Buffer | 'stale' | undefined;

  static open(runtime: Runtime, stored: BlobStore, fileKeys: Keyring, envelope: Envelope): EncryptedBackup {
    const keys = unwrapDataKeys(runtime, fileKeys, Buffer.from(envelope.dataKeys, 'base64'), 'the backup');
    const backup = new EncryptedBackup(runtime, stored, keys);
    backup.#catalog = backup.#unseal(envelope);
    return backup;
  }

  constructor(runtime: Runtime, stored: BlobStore, keys: DataKeys) {
    this.#runtime = runtime;
    this.#stored = stored;
    this.#keys = keys;
    this.#sealed = new SealedBlobs(stored, this.#cipher);
  }

  /** The id of the file's key that the next catalog needs. */
  get keyId(): string {
    return this.#keys.wrappedBy;
  }

  /** Moves to the file's newest key. The next catalog commits that. */
  rotate(fileKeys: Keyring): void {
    const [id] = fileKeys.ids;
    if (id !== undefined && isRotationDue(fileKeys, id, this.#keys))
      this.#keys = rotateDataKeys(this.#runtime, fileKeys, id, this.#keys);
  }

  async list(): Promise<string[]> {
    // A plain catalog without chains is what a refused run has left. The first commit replaces it.
    return (await this.#stored.list()).filter((name) => name !== CATALOG || this.#catalog !== undefined);
  }

  async size(name: string): Promise<number> {
    return name === CATALOG ? (await this.#readCatalog()).length : this.#sealed.size(name);
  }

  async read(name: string, offset: number, length: number): Promise<Buffer> {
    if (name !== CATALOG) return this.#sealed.read(name, offset, length);
    return (await this.#readCatalog()).subarray(offset, offset + length);
  }

  /** A new catalog comes in one write. */
  write(name: string, offset: number, bytes: Uint8Array): Promise<void> {
    if (!name.startsWith(CATALOG)) return this.#sealed.write(name, offset, bytes);
    const envelope: Envelope = {
      format: ENVELOPE_FORMAT,
      dataKeys: this.#keys.wrapped.toString('base64'),
      sealed: this.#cipher.seal(bytes, CATALOG).toString('base64'),
    };
    return this.#stored.write(name, offset, encodeBlock(offset, Buffer.from(JSON.stringify(envelope))));
  }

  sync(name: string): Promise<void> {
    return this.#sealed.sync(name);
  }

  rename(from: string, to: string): Promise<void> {
    if (to === CATALOG) this.#catalog = 'stale';
    return this.#sealed.rename(from, to);
  }

  remove(name: string): Promise<void> {
    return this.#sealed.remove(name);
  }

  readonly #cipher: Cipher = {
    seal: (content, context) => this.#keys.keyring.seal(content, context),
    open: (sealed, context) => {
      try {
        return this.#keys.keyring.open(sealed, context);
      } catch (error) {
        // The catalog has the data key of all that it counts, so these bytes are of an uncommitted pass.
        if (error instanceof MissingKeyError) return undefined;
        throw error;
      }
    },
  };

  async #readCatalog(): Promise<Buffer> {
    if (this.#catalog === 'stale') this.#catalog = this.#unseal((await readStored(this.#stored)) as Envelope);
    return this.#catalog ?? Buffer.alloc(0);
  }

  #unseal({ sealed }: Envelope): Buffer {
    const catalog = this.#cipher.open(Buffer.from(sealed, 'base64'), CATALOG);
    if (catalog === undefined) throw new BlobDamagedError(`${CATALOG} has been altered`);
    return catalog;
  }
}
