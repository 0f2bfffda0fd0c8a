/**
 * A checkpoint holds the store records of one partition at one LSN. It is a blob of checksummed blocks:
 *
 *   chunks    records in key order, each a key (without the partition number) and a value
 *   index     the first key and the offset of each chunk
 *   manifest  see `encodeManifest`
 *   trailer   format u16, offset of the manifest u48
 *
 * Trimmed logs and backups depend on checkpoints, so every later release must read this format, including
 * the encodings of the records. Only index records may be ignored; see `storeFormat`.
 */
import { ByteReader, ByteWriter } from '../../base/index.ts';
import { VersionVector } from '../../causality/index.ts';
import {
  BLOCK_HEADER_BYTES,
  BlobDamagedError,
  type BlobStore,
  BlobWriter,
  LogVersionError,
  type PartitionNumber,
  readBlock,
  readBlocks,
} from '../../log/index.ts';
import { decodePosition, encodePosition, type Position } from '../codec/record.ts';

const FORMAT = 1;
const TRAILER_BYTES = 8;
const CHUNK_BYTES = 512 << 10;
/** The partition number that begins every store key. */
const PREFIX_BYTES = 4;

export type StoreRecord = readonly [key: Buffer, value: Buffer];

export interface CheckpointManifest {
  /** The partition whose records these are. Its descendants can load their part of them. */
  readonly source: PartitionNumber;
  readonly position: Position;
  /** The writes whose merge state garbage collection may have dropped. */
  readonly horizon: VersionVector;
  /** Unix milliseconds. */
  readonly createdMs: number;
  /** A store of another format builds its indexes from the items. */
  readonly storeFormat: number;
}

/** Writes the records, which come in key order, and syncs the blob. */
export async function writeCheckpointFile(
  blobs: BlobStore,
  name: string,
  manifest: CheckpointManifest,
  records: AsyncIterable<readonly StoreRecord[]>,
): Promise<void> {
  const blob = new BlobWriter(blobs, name);
  const index = new ByteWriter(256);
  let chunk = new ByteWriter(4096);
  for await (const batch of records) {
    for (const [key, value] of batch) {
      const suffix = key.subarray(PREFIX_BYTES);
      if (chunk.length === 0) index.bytes(suffix).uint(blob.size);
      chunk.bytes(suffix).bytes(value);
      if (chunk.length < CHUNK_BYTES) continue;
      await blob.appendBlock(chunk.take());
      chunk = new ByteWriter(CHUNK_BYTES + (CHUNK_BYTES >> 3));
    }
  }
  if (chunk.length > 0) await blob.appendBlock(chunk.take());
  const indexOffset = blob.size;
  await blob.appendBlock(index.take());
  const trailer = Buffer.alloc(TRAILER_BYTES);
  trailer.writeUInt16BE(FORMAT, 0);
  trailer.writeUIntBE(blob.size, 2, 6);
  await blob.appendBlock(encodeManifest(manifest, indexOffset));
  await blob.appendBlock(trailer);
  await blob.sync();
}

function encodeManifest(manifest: CheckpointManifest, indexOffset: number): Buffer {
  const writer = new ByteWriter(128).uint(indexOffset).uint(manifest.source).uint(manifest.storeFormat);
  writer.f64(manifest.createdMs).bytes(encodePosition(manifest.position));
  manifest.horizon.encode(writer);
  return writer.take();
}

/** A checkpoint that is open for reading. Every read verifies checksums and may throw BlobDamagedError. */
export class Checkpoint implements CheckpointManifest {
  readonly name: string;
  readonly sizeBytes: number;
  readonly source: PartitionNumber;
  readonly storeFormat: number;
  readonly createdMs: number;
  readonly position: Position;
  readonly horizon: VersionVector;
  readonly #blobs: BlobStore;
  readonly #indexOffset: number;
  #index: { readonly firstKey: Uint8Array; readonly offset: number }[] | undefined;

  /** Reads only the manifest. @throws BlobDamagedError, LogVersionError */
  static async open(blobs: BlobStore, name: string): Promise<Checkpoint> {
    const size = await blobs.size(name);
    const trailer = await readBlock(blobs, name, Math.max(0, size - BLOCK_HEADER_BYTES - TRAILER_BYTES));
    if (trailer.length !== TRAILER_BYTES) throw new BlobDamagedError(`${name} has no trailer`);
    const format = trailer.readUInt16BE(0);
    if (format > FORMAT) throw new LogVersionError(name, format, FORMAT);
    return new Checkpoint(blobs, name, size, await readBlock(blobs, name, trailer.readUIntBE(2, 6)));
  }

  private constructor(blobs: BlobStore, name: string, sizeBytes: number, manifest: Buffer) {
    this.#blobs = blobs;
    this.name = name;
    this.sizeBytes = sizeBytes;
    const reader = new ByteReader(manifest);
    this.#indexOffset = reader.uint();
    this.source = reader.uint();
    this.storeFormat = reader.uint();
    this.createdMs = reader.f64();
    this.position = decodePosition(reader.bytes());
    this.horizon = VersionVector.decode(reader);
  }

  /** All records, chunk by chunk, with the keys that they have in `partition`. */
  async *chunks(partition: PartitionNumber): AsyncGenerator<StoreRecord[]> {
    for await (const chunk of readBlocks(this.#blobs, this.name, this.#indexOffset)) {
      const records: StoreRecord[] = [];
      for (const reader = new ByteReader(chunk); reader.remaining > 0; ) {
        const suffix = reader.bytes();
        const key = Buffer.allocUnsafe(PREFIX_BYTES + suffix.length);
        key.writeUInt32BE(partition, 0);
        key.set(suffix, PREFIX_BYTES);
        records.push([key, reader.bytes()]);
      }
      yield records;
    }
  }

  /** The value of one store key, whose partition number is ignored. Reads one chunk. */
  async get(key: Buffer): Promise<Buffer | undefined> {
    const suffix = key.subarray(PREFIX_BYTES);
    this.#index ??= await this.#readIndex();
    const chunk = this.#index.findLast(({ firstKey }) => suffix.compare(firstKey) >= 0);
    if (chunk === undefined) return undefined;
    const reader = new ByteReader(await readBlock(this.#blobs, this.name, chunk.offset));
    while (reader.remaining > 0) {
      const [found, value] = [reader.bytes(), reader.bytes()];
      if (suffix.equals(found)) return Buffer.from(value);
    }
    return undefined;
  }

  async #readIndex() {
    const reader = new ByteReader(await readBlock(this.#blobs, this.name, this.#indexOffset));
    const index = [];
    while (reader.remaining > 0) index.push({ firstKey: reader.bytes(), offset: reader.uint() });
    return index;
  }
}
