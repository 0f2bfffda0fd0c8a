/**
 * A blob as a sequence of checksummed blocks: length u32, CRC-32 u32, payload. The checksum also covers the
 * block's offset and length, so a misplaced block and a run of zeros are both detected.
 */
import { crc32 } from '../base/index.ts';
import type { BlobStore } from './blob-store.ts';

export const BLOCK_HEADER_BYTES = 8;
/** A block may hold several concurrent versions of a large item. */
const BLOCK_BYTES_MAX = 2 ** 31 - 1;
/** An object store keeps unsynced bytes in memory. */
const UNSYNCED_BYTES_MAX = 16 << 20;
const SEARCHED_BYTES = 1 << 20;

/** A blob is missing, is too short, or fails a checksum. */
export class BlobDamagedError extends Error {
  override name = 'BlobDamagedError';
}

function checksum(offset: number, payload: Uint8Array): number {
  return crc32(payload, crc32(Buffer.from(`${offset}:${payload.length}`)));
}

/** The block that holds `payload` at `offset` of a blob. */
export function encodeBlock(offset: number, payload: Uint8Array): Buffer {
  const header = Buffer.allocUnsafe(BLOCK_HEADER_BYTES);
  header.writeUInt32BE(payload.length, 0);
  header.writeUInt32BE(checksum(offset, payload), 4);
  return Buffer.concat([header, payload]);
}

/** Appends to one blob. Calls must not overlap. */
export class BlobWriter {
  readonly #blobs: BlobStore;
  readonly #name: string;
  #size: number;
  #syncedSize: number;

  /** `size`: how much of an existing blob to keep. */
  constructor(blobs: BlobStore, name: string, size = 0) {
    this.#blobs = blobs;
    this.#name = name;
    this.#size = size;
    this.#syncedSize = size;
  }

  get size(): number {
    return this.#size;
  }

  appendBlock(payload: Uint8Array): Promise<void> {
    return this.append(encodeBlock(this.#size, payload));
  }

  /** Appends bytes as they are, for copying a blob. */
  async append(bytes: Uint8Array): Promise<void> {
    await this.#blobs.write(this.#name, this.#size, bytes);
    this.#size += bytes.length;
    if (this.#size - this.#syncedSize >= UNSYNCED_BYTES_MAX) await this.sync();
  }

  async sync(): Promise<void> {
    await this.#blobs.sync(this.#name);
    this.#syncedSize = this.#size;
  }
}

/** The payload of the block at `offset`. @throws BlobDamagedError */
export async function readBlock(blobs: BlobStore, name: string, offset: number): Promise<Buffer> {
  const header = await blobs.read(name, offset, BLOCK_HEADER_BYTES);
  return (await readAfter(header, blobs, name, offset, 0)).payload;
}

/**
 * The payload of a blob with one block. One read gets it with its header, so the blob's writer may replace
 * the blob by a rename at any moment. @throws BlobDamagedError
 */
export async function readSoleBlock(blobs: BlobStore, name: string): Promise<Buffer> {
  for (let length = (await blobs.size(name)) + 1; ; length *= 2) {
    const block = await blobs.read(name, 0, length);
    if (block.length < length) return intactPayload(block, block.subarray(BLOCK_HEADER_BYTES), name, 0);
  }
}

/** The payload that follows `header`, and up to `extraBytes` after it. */
async function readAfter(header: Buffer, blobs: BlobStore, name: string, offset: number, extraBytes: number) {
  const length = payloadLength(header, name, offset);
  const bytes = await blobs.read(name, offset + BLOCK_HEADER_BYTES, length + extraBytes);
  return { payload: intactPayload(header, bytes, name, offset), extra: bytes.subarray(length) };
}

function payloadLength(header: Buffer, name: string, offset: number): number {
  if (header.length < BLOCK_HEADER_BYTES) {
    throw new BlobDamagedError(
      `${name} is ${offset === 0 ? 'missing or empty' : `cut short at byte ${offset}`}`,
    );
  }
  const length = header.readUInt32BE(0);
  if (length > BLOCK_BYTES_MAX) throw damagedBlock(name, offset);
  return length;
}

/** The payload at the start of `bytes`, if it matches `header`. */
function intactPayload(header: Buffer, bytes: Buffer, name: string, offset: number): Buffer {
  const length = payloadLength(header, name, offset);
  const payload = bytes.subarray(0, length);
  if (payload.length === length && checksum(offset, payload) === header.readUInt32BE(4)) return payload;
  throw damagedBlock(name, offset);
}

function damagedBlock(name: string, offset: number): BlobDamagedError {
  return new BlobDamagedError(`${name} is damaged in the block at byte ${offset}`);
}

/** The payloads of all blocks before `end`. @throws BlobDamagedError */
export async function* readBlocks(blobs: BlobStore, name: string, end: number): AsyncGenerator<Buffer> {
  if (end === 0) return;
  // Each read may be a round trip, so it also fetches the next header.
  let header = await blobs.read(name, 0, BLOCK_HEADER_BYTES);
  for (let offset = 0; offset < end;) {
    const { payload, extra } = await readAfter(header, blobs, name, offset, BLOCK_HEADER_BYTES);
    header = extra;
    offset += BLOCK_HEADER_BYTES + payload.length;
    yield payload;
  }
}

/** The intact blocks of a damaged blob. After a damaged block it finds only blocks of up to 1 MiB. */
export async function* intactBlocks(
  blobs: BlobStore,
  name: string,
): AsyncGenerator<{ readonly offset: number; readonly payload: Buffer }> {
  const size = await blobs.size(name);
  for (let offset = 0; offset + BLOCK_HEADER_BYTES <= size;) {
    const payload = await readBlock(blobs, name, offset).catch((error: unknown) => {
      if (!(error instanceof BlobDamagedError)) throw error;
    });
    if (payload) yield { offset, payload };
    offset = payload
      ? offset + BLOCK_HEADER_BYTES + payload.length
      : await searchBlock(blobs, name, offset + 1);
  }
}

/** The offset of the first intact block from `start` on, or one from which to search on. */
async function searchBlock(blobs: BlobStore, name: string, start: number): Promise<number> {
  const bytes = await blobs.read(name, start, 2 * SEARCHED_BYTES + BLOCK_HEADER_BYTES);
  for (let at = 0; at < SEARCHED_BYTES && at + BLOCK_HEADER_BYTES < bytes.length; at++) {
    const [length, from] = [bytes.readUInt32BE(at), at + BLOCK_HEADER_BYTES];
    if (length === 0 || length > SEARCHED_BYTES || from + length > bytes.length) continue;
    if (checksum(start + at, bytes.subarray(from, from + length)) === bytes.readUInt32BE(at + 4))
      return start + at;
  }
  return start + SEARCHED_BYTES;
}

/** How many of the first `size` bytes are intact blocks, and the damage that follows them, if any. */
export async function verifyBlocks(
  blobs: BlobStore,
  name: string,
  size: number,
): Promise<{ readonly intactBytes: number; readonly damage?: BlobDamagedError }> {
  let intactBytes = 0;
  try {
    for await (const payload of readBlocks(blobs, name, size))
      intactBytes += BLOCK_HEADER_BYTES + payload.length;
    return { intactBytes };
  } catch (error) {
    if (error instanceof BlobDamagedError) return { intactBytes, damage: error };
    throw error;
  }
}
