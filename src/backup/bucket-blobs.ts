/**
 * Makes a bucket look like a folder of files (*blobs*) that can be appended to.
 *
 * Each blob is a list of immutable objects (*blob pieces*), and a sync uploads one more. One object, the
 * *bucket manifest*, lists the pieces of all blobs and contains the backup's *catalog*. It is replaced only
 * by a conditional write, which commits a pass of the backup. A new *backup run* of `orrery backup` replaces
 * it first of all, so that an earlier run can commit nothing more.
 */
import type { StagedBlocks } from '../api/management/index.ts';
import { assert, SerialQueue } from '../base/index.ts';
import {
  BlobDamagedError,
  type BlobStore,
  DeniedRequestError,
  getRange,
  MissingObjectError,
  ObjectReader,
  type ObjectStore,
  readPieces,
  UnsyncedBytes,
} from '../log/index.ts';
import { type Runtime, sleep } from '../runtime/index.ts';
import { BackupError, CATALOG } from './backup-catalog.ts';
import {
  DATA,
  encodeManifest,
  MANIFEST,
  type Manifest,
  mergeCount,
  type Piece,
  piecesBefore,
  readManifest,
  sizeOf,
} from './backup-manifest.ts';
import type { BackupBucket } from './staged-copies.ts';

/** A long pass saves its progress this often, so that the next run resumes a checkpoint's copy. */
const SAVE_EVERY_MS = 60_000;
/**
 * How long a new run waits before it takes over an unclosed backup. A running continuous backup replaces its
 * manifest more often than this.
 */
const SILENCE_MS = 5_000;
const REPLACE_ATTEMPTS = 5;
const PIECE_NAME = /^(\d+)-[\da-f-]{36}$/;
const NO_MANIFEST: Manifest = { generation: 0, run: '', serial: 0, catalog: undefined, blobs: {} };

/**
 * The blobs of a backup in a bucket; see backup-manifest.ts. Unlike in other BlobStores, a synced blob is
 * durable only with the next catalog, which is the only blob that can be renamed.
 */
export class BucketBlobs implements BlobStore, BackupBucket {
  readonly endpoint: string;
  readonly #runtime: Runtime;
  readonly #store: ObjectStore;
  readonly #reader: ObjectReader;
  readonly #unsynced = new Map<string, UnsyncedBytes>();
  #blobs: Map<string, readonly Piece[]>;
  #catalog: Buffer | undefined;
  #etag: string | undefined;
  /** Undefined in a restore. */
  #writer: { readonly generation: number; readonly run: string; serial: number; isClosed?: true } | undefined;
  /** The objects to delete once the manifest in the bucket no longer lists them. */
  readonly #obsolete = new Set<string>();
  readonly #saves = new SerialQueue();
  #savedAtMs: number;

  /** @throws BackupError if there is no backup. */
  static async read(runtime: Runtime, store: ObjectStore): Promise<BucketBlobs> {
    const { manifest } = (await readManifest(store)) ?? {};
    if (manifest?.catalog !== undefined) return new BucketBlobs(runtime, store, manifest);
    throw new BackupError(
      `${store.url} holds no backup: the object ${MANIFEST} is missing or has no catalog`,
    );
  }

  /**
   * Begins a backup, or takes one over from a run that has ended or is silent. `check` may refuse an existing
   * backup before anything changes. @throws BackupError
   */
  static async write(
    runtime: Runtime,
    store: ObjectStore,
    check?: (existing: BlobStore) => Promise<unknown>,
  ): Promise<BucketBlobs> {
    const run = runtime.uuid();
    const found = await readManifest(store);
    if (found === undefined)
      for await (const _ of store.list(''))
        throw new BackupError(`${store.url} is not empty, and has no manifest of a backup`);
    if (found !== undefined) await check?.(new BucketBlobs(runtime, store, found.manifest));
    if (found !== undefined && !found.manifest.isClosed) await sleep(runtime, SILENCE_MS);
    const before = found?.manifest ?? NO_MANIFEST;
    const manifest = { ...before, generation: before.generation + 1, run, serial: 0, isClosed: false };
    const blobs = new BucketBlobs(runtime, store, manifest);
    blobs.#writer = { generation: manifest.generation, run, serial: 0 };
    const bytes = encodeManifest(manifest);
    blobs.#etag = (await store.replace(MANIFEST, bytes, found?.etag)) ?? (await blobs.#demandOwnManifest());
    if ((await store.replace(MANIFEST, bytes, `"${'0'.repeat(32)}"`)) !== undefined)
      throw new BackupError(`${store.url} ignores If-Match, so two backups could overwrite each other`);
    await blobs.#findOrphans(manifest.generation);
    return blobs;
  }

  private constructor(runtime: Runtime, store: ObjectStore, { blobs, catalog }: Manifest) {
    this.endpoint = store.endpoint;
    this.#runtime = runtime;
    this.#store = store;
    this.#reader = new ObjectReader(store);
    this.#blobs = new Map(Object.entries(blobs));
    this.#catalog = catalog === undefined ? undefined : Buffer.from(catalog, 'base64');
    this.#savedAtMs = runtime.monotonicMs();
  }

  /**
   * Marks for deletion the objects that earlier runs uploaded but never committed. Those runs are fenced, so
   * no manifest will ever list these objects.
   */
  async #findOrphans(generation: number): Promise<void> {
    const listed = new Set([...this.#blobs.values()].flat().map(([name]) => name));
    for await (const { key } of this.#store.list(DATA)) {
      const name = key.slice(DATA.length);
      if (Number(PIECE_NAME.exec(name)?.[1]) < generation && !listed.has(name)) this.#obsolete.add(name);
    }
  }

  async list(): Promise<string[]> {
    const catalog = this.#catalog === undefined ? [] : [CATALOG];
    return [...new Set([...catalog, ...this.#blobs.keys(), ...this.#unsynced.keys()])].sort();
  }

  async size(name: string): Promise<number> {
    if (name === CATALOG) return this.#catalog?.length ?? 0;
    return this.#unsynced.get(name)?.stop ?? sizeOf(this.#blobs.get(name) ?? []);
  }

  /** @throws BlobDamagedError for a missing object, ObjectStoreError */
  async read(name: string, offset: number, length: number): Promise<Buffer> {
    if (name === CATALOG) return Buffer.from(this.#catalog?.subarray(offset, offset + length) ?? []);
    return readPieces(this.#unsynced.get(name), offset, length, (...range) =>
      this.#readPiece(name, ...range),
    );
  }

  async #readPiece(name: string, offset: number, length: number): Promise<Buffer | undefined> {
    let start = 0;
    for (const [object, size] of this.#blobs.get(name) ?? []) {
      if (offset < start + size)
        return this.#reader.read(DATA + object, size, offset - start, length).catch(async (error) => {
          const isDenied = error instanceof DeniedRequestError;
          if (!isDenied && !(error instanceof MissingObjectError)) throw error;
          if (await this.#followMerge(name, object)) return this.#readPiece(name, offset, length);
          if (isDenied) throw error;
          throw new BlobDamagedError(`${name} is incomplete: ${error.message}`);
        });
      start += size;
    }
    return undefined;
  }

  /**
   * If a running backup has merged the object away since a restore read the manifest, switches to the blob's
   * new pieces and returns true.
   */
  async #followMerge(name: string, object: string): Promise<boolean> {
    if (this.#writer !== undefined) await this.#demandOwnManifest();
    const pieces = this.#writer ? undefined : (await readManifest(this.#store))?.manifest.blobs[name];
    if (pieces === undefined || pieces.some(([one]) => one === object)) return false;
    this.#blobs.set(name, pieces);
    return true;
  }

  async write(name: string, offset: number, bytes: Uint8Array): Promise<void> {
    this.#unsynced.set(name, UnsyncedBytes.written(this.#unsynced.get(name), offset, bytes));
  }

  async sync(name: string): Promise<void> {
    const unsynced = this.#unsynced.get(name);
    if (unsynced === undefined || name.startsWith(CATALOG)) return;
    this.#unsynced.delete(name);
    const pieces = this.#piecesBefore(name, unsynced.start);
    if (unsynced.length > 0) {
      const merged = pieces.splice(pieces.length - mergeCount(pieces, unsynced.length));
      const parts = await Promise.all(merged.map((piece) => this.#fetch(name, piece)));
      const bytes = Buffer.concat([...parts, unsynced.bytes()]);
      const object = await this.#create((key) => this.#store.put(key, bytes));
      pieces.push([object, bytes.length]);
    }
    await this.#setPieces(name, pieces);
  }

  async adopt(name: string, offset: number, { source, sizeBytes }: StagedBlocks): Promise<void> {
    await this.sync(name);
    const pieces = this.#piecesBefore(name, offset);
    const object = await this.#create((key) => this.#store.copy(source, key));
    await this.#setPieces(name, [...pieces, [object, sizeBytes]]);
  }

  #piecesBefore(name: string, offset: number): Piece[] {
    const pieces = piecesBefore(this.#blobs.get(name) ?? [], offset);
    assert(sizeOf(pieces) === offset, 'a write leaves no hole in a blob');
    return pieces;
  }

  async #fetch(name: string, [object, stop]: Piece): Promise<Buffer> {
    return getRange(this.#store, DATA + object, { start: 0, stop }).catch(async (error) => {
      if (!(error instanceof MissingObjectError)) throw error;
      await this.#demandOwnManifest();
      throw new BackupError(`${name} is incomplete: ${error.message}; back up to a new prefix`);
    });
  }

  /** Returns the name of the new object. */
  async #create(write: (key: string) => Promise<void>): Promise<string> {
    assert(this.#writer !== undefined, 'a restore does not change its backup');
    const object = `${this.#writer.generation}-${this.#runtime.uuid()}`;
    await write(DATA + object).catch((error) => {
      this.#obsolete.add(object);
      throw error;
    });
    return object;
  }

  async #setPieces(name: string, pieces: readonly Piece[]): Promise<void> {
    const kept = new Set(pieces.map(([object]) => object));
    for (const [object] of this.#blobs.get(name) ?? []) if (!kept.has(object)) this.#obsolete.add(object);
    this.#blobs.set(name, pieces);
    if (this.#runtime.monotonicMs() - this.#savedAtMs < SAVE_EVERY_MS) return;
    this.#savedAtMs = this.#runtime.monotonicMs();
    await this.#save();
  }

  async rename(from: string, to: string): Promise<void> {
    const catalog = this.#unsynced.get(from);
    assert(to === CATALOG && catalog?.start === 0, 'a backup renames only its new catalog');
    this.#unsynced.delete(from);
    await this.#save(catalog.bytes());
  }

  async remove(name: string): Promise<void> {
    this.#unsynced.delete(name);
    for (const [object] of this.#blobs.get(name) ?? []) this.#obsolete.add(object);
    if (this.#blobs.delete(name)) await this.#save();
  }

  /** Marks the manifest as closed, so that the next run need not wait for `SILENCE_MS`. */
  async close(): Promise<void> {
    if (this.#writer !== undefined) this.#writer.isClosed = true;
    await this.#save().catch(() => undefined);
  }

  #save(catalog?: Buffer): Promise<void> {
    return this.#saves.take(() => this.#replaceManifest(catalog ?? this.#catalog));
  }

  /** After a failure the former catalog stays in force, and the next save overwrites whatever was written. */
  async #replaceManifest(catalog: Buffer | undefined): Promise<void> {
    const writer = this.#writer;
    assert(writer !== undefined, 'a restore does not change its backup');
    const content = { catalog: catalog?.toString('base64'), blobs: Object.fromEntries(this.#blobs) };
    const obsolete = [...this.#obsolete];
    for (let attempt = 1; ; attempt++) {
      writer.serial++;
      const etag = await this.#store.replace(MANIFEST, encodeManifest({ ...writer, ...content }), this.#etag);
      // This run may have replaced the manifest by a request whose response was lost.
      this.#etag = etag ?? (await this.#demandOwnManifest());
      if (etag !== undefined) break;
      if (attempt === REPLACE_ATTEMPTS)
        throw new BackupError(`${this.#store.url} refuses If-Match with the etag that it has given`);
    }
    this.#catalog = catalog;
    this.#savedAtMs = this.#runtime.monotonicMs();
    for (const object of obsolete) {
      await this.#store.remove(DATA + object);
      this.#obsolete.delete(object);
    }
  }

  /** Checks that this run still owns the manifest, and returns its etag. @throws BackupError */
  async #demandOwnManifest(): Promise<string> {
    const found = await readManifest(this.#store);
    if (found === undefined) throw new BackupError(`${this.#store.url}/${MANIFEST} has been deleted`);
    if (found.manifest.run === this.#writer?.run) return found.etag;
    throw new BackupError(`another backup is writing to ${this.#store.url}`);
  }
}
