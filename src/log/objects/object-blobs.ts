/**
 * Keeps large checkpoints in object storage instead of PostgreSQL.
 *
 * A *blob* is a named byte string, such as a checkpoint. The database stores it as rows, each for a range of
 * its bytes. A row is *inline* if it holds those bytes, or else a pointer to an object that does. Writes
 * collect in memory until a sync uploads them.
 */
import type { BlobStore } from '../blob-store.ts';
import type { InlineRow, ObjectRows } from './object-rows.ts';
import { IDLE_MS, type ObjectStorage } from './object-storage.ts';
import { readPieces, UnsyncedBytes } from './unsynced-bytes.ts';
import type { Uploads } from './uploads.ts';

const MOVED_BYTES = 16 << 20;

interface OpenBlob {
  readonly unsynced: UnsyncedBytes;
  /** Infinity while the blob is being saved. */
  idleSinceMs: number;
  saving?: Promise<unknown>;
}

/**
 * Blobs whose rows in the database point to immutable objects. Each sync uploads one object, and then commits
 * its row. Names, sizes and fencing stay in the database, and so do small blobs and the end of every blob.
 */
export class ObjectBlobs implements BlobStore {
  readonly #storage: ObjectStorage;
  readonly #inline: BlobStore;
  readonly #rows: ObjectRows;
  readonly #open = new Map<string, OpenBlob>();
  /** While this is undefined, everything written stays in the database. */
  uploads: Uploads | undefined;

  constructor(storage: ObjectStorage, inline: BlobStore, rows: ObjectRows) {
    this.#storage = storage;
    this.#inline = inline;
    this.#rows = rows;
  }

  async list(): Promise<string[]> {
    return [...new Set([...this.#open.keys(), ...(await this.#inline.list())])].sort();
  }

  async size(name: string): Promise<number> {
    return this.#open.get(name)?.unsynced.stop ?? this.#inline.size(name);
  }

  /** @throws ObjectOutageError if an object cannot be read. That never results in a short read. */
  read(name: string, offset: number, length: number): Promise<Buffer> {
    return this.#read(name, this.#open.get(name)?.unsynced, offset, length);
  }

  #read(name: string, unsynced: UnsyncedBytes | undefined, offset: number, length: number): Promise<Buffer> {
    const storage = this.#storage;
    return readPieces(unsynced, offset, length, async (at, bytesMax) => {
      const row = await this.#rows.rowAt(name, at, bytesMax);
      if (row === undefined || row.start > at) return undefined;
      if ('data' in row) return row.data;
      const { key, start, stop } = row;
      return storage.use('read', () => storage.reader.read(key, stop - start, at - start, bytesMax));
    });
  }

  async write(name: string, offset: number, bytes: Uint8Array): Promise<void> {
    if (this.uploads === undefined) return this.#inline.write(name, offset, bytes);
    await this.#open.get(name)?.saving;
    const { runtime, limits } = this.#storage;
    // During an outage, fail a checkpoint at its first large write instead of buffering it.
    if (offset + bytes.length > limits.inlineBytes) this.#storage.demand('write');
    const unsynced = UnsyncedBytes.written(this.#open.get(name)?.unsynced, offset, bytes);
    this.#open.set(name, { unsynced, idleSinceMs: runtime.monotonicMs() });
    if (unsynced.length >= this.#storage.shareFor(name)) await this.sync(name);
  }

  /** After a failure the unsynced bytes are gone. */
  async sync(name: string): Promise<void> {
    await this.#open.get(name)?.saving;
    const blob = this.#open.get(name);
    if (blob === undefined) return;
    blob.idleSinceMs = Number.POSITIVE_INFINITY;
    await this.#save(name, blob.unsynced).finally(() => this.#open.delete(name));
  }

  /**
   * Syncs idle blobs, such as interrupted copies, to free their memory. After a failure it keeps the bytes.
   */
  async saveIdle(): Promise<void> {
    const { runtime } = this.#storage;
    for (const [name, blob] of this.#open) {
      if (runtime.monotonicMs() - blob.idleSinceMs < IDLE_MS) continue;
      const saving = this.#save(name, blob.unsynced).then(() => this.#open.delete(name));
      blob.saving = saving.catch(() => undefined);
      await saving;
    }
  }

  async #save(name: string, unsynced: UnsyncedBytes): Promise<void> {
    const { inlineBytes, tailBytes } = this.#storage.limits;
    const start = await this.#rewriteFrom(name, unsynced.start);
    const bytes =
      start === unsynced.start
        ? unsynced.bytes()
        : await this.#read(name, unsynced, start, unsynced.stop - start);
    if (start + bytes.length !== unsynced.stop) throw new RangeError(`${name} was removed under its writer`);
    if (bytes.length <= inlineBytes || this.uploads === undefined)
      return this.#inline.write(name, start, bytes);
    const [body, tail] = [bytes.subarray(0, -tailBytes), bytes.subarray(-tailBytes)];
    await this.uploads.create(body, (key) =>
      this.#rows.link(name, { key, start, stop: start + body.length }, tail),
    );
  }

  /**
   * Where a write at `offset` must start rewriting: it absorbs the inline tail before it, or a row that it
   * cuts.
   */
  async #rewriteFrom(name: string, offset: number): Promise<number> {
    if (offset === 0) return 0;
    const row = await this.#rows.rowAt(name, offset - 1, 0);
    if (row === undefined || row.start >= offset)
      throw new RangeError(`${name} was removed under its writer`);
    const isEnd = 'data' in row && offset - row.start <= this.#storage.limits.inlineBytes;
    return isEnd || row.stop > offset ? row.start : offset;
  }

  async rename(from: string, to: string): Promise<void> {
    await this.sync(from);
    this.#storage.endWriter(from);
    await this.#forget(to);
    await this.#inline.rename(from, to);
  }

  async remove(name: string): Promise<void> {
    await this.#forget(name);
    this.#storage.endWriter(name);
    await this.#inline.remove(name);
  }

  async #forget(name: string): Promise<void> {
    await this.#open.get(name)?.saving;
    this.#open.delete(name);
  }

  /**
   * Moves the inline rows of immutable blobs to objects. They come from imports, or from before uploads
   * began.
   */
  async moveOut(isFinal: (name: string) => boolean): Promise<void> {
    const { inlineBytes, tailBytes } = this.#storage.limits;
    const rows = (await this.#rows.inlineRows(inlineBytes + tailBytes)).filter(({ name }) => isFinal(name));
    const sizes = new Map(rows.map(({ name, stop }) => [name, stop]));
    const movable = rows.filter(({ name, stop }) => stop <= (sizes.get(name) ?? 0) - tailBytes);
    for (const { name, start, stop } of joinRows(movable)) {
      if (stop - start <= inlineBytes) continue;
      this.#storage.demand('write');
      const bytes = await this.read(name, start, stop - start);
      if (bytes.length < stop - start) continue;
      await this.uploads?.create(bytes, (key) => this.#rows.moveOut(name, { key, start, stop }));
    }
  }
}

/** Joins adjacent rows of a blob into ranges of about MOVED_BYTES. */
function joinRows(rows: readonly InlineRow[]): InlineRow[] {
  const ranges: InlineRow[] = [];
  for (const row of rows) {
    const last = ranges.at(-1);
    if (last?.name === row.name && last.stop === row.start && last.stop - last.start < MOVED_BYTES)
      ranges[ranges.length - 1] = { ...last, stop: row.stop };
    else ranges.push(row);
  }
  return ranges;
}
