/**
 * An object cannot be appended to. So a *blob* (a checkpoint or a backup file) in object storage consists of
 * several objects (*blob pieces*), and the writes since its last sync wait in memory to become the next one.
 * Reads must see both.
 */
import { assert } from '../../base/index.ts';

const VIEW_BYTES_MIN = 256 << 10;

/** The end of a blob that was written and is not uploaded yet. */
export class UnsyncedBytes {
  /** The offset in the blob. */
  readonly start: number;
  #parts: Buffer[] = [];
  #length = 0;

  /** Applies a `BlobStore.write` to the unsynced end of a blob, if it has one. */
  static written(known: UnsyncedBytes | undefined, offset: number, bytes: Uint8Array): UnsyncedBytes {
    const unsynced = known === undefined || offset <= known.start ? new UnsyncedBytes(offset) : known;
    assert(offset <= unsynced.stop, 'a write leaves no hole in a blob');
    if (offset < unsynced.stop) unsynced.#parts = [unsynced.bytes().subarray(0, offset - unsynced.start)];
    unsynced.#parts.push(Buffer.from(bytes));
    unsynced.#length = offset - unsynced.start + bytes.length;
    return unsynced;
  }

  private constructor(start: number) {
    this.start = start;
  }

  get length(): number {
    return this.#length;
  }

  get stop(): number {
    return this.start + this.#length;
  }

  bytes(): Buffer {
    if (this.#parts.length !== 1) this.#parts = [Buffer.concat(this.#parts)];
    return this.#parts[0] as Buffer;
  }
}

/** `BlobStore.read` over stored pieces and an unsynced end. `readStored` gives nothing only at their end. */
export async function readPieces(
  unsynced: UnsyncedBytes | undefined,
  offset: number,
  length: number,
  readStored: (offset: number, length: number) => Promise<Buffer | undefined>,
): Promise<Buffer> {
  const parts: Buffer[] = [];
  const storedStop = Math.min(offset + length, unsynced?.start ?? Number.POSITIVE_INFINITY);
  let at = offset;
  while (at < storedStop) {
    const part = await readStored(at, storedStop - at);
    if (part === undefined || part.length === 0) return Buffer.concat(parts);
    parts.push(part);
    at += part.length;
  }
  if (unsynced !== undefined && at >= unsynced.start)
    parts.push(unsynced.bytes().subarray(at - unsynced.start, offset + length - unsynced.start));
  // A small view would keep a whole window of the cache in memory.
  return parts.length === 1 && at - offset >= VIEW_BYTES_MIN ? (parts[0] as Buffer) : Buffer.concat(parts);
}
