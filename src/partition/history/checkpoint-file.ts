/**
 * A checkpoint holds the store records of one partition at one LSN. It is a blob of checksummed blocks:
 *
 *   chunks    records in key order, each a key (without the partition number) and a value;
 *             in format 2, each chunk is packed as chunk-packing.ts describes
 *   index     the first key and the offset of each chunk
 *   manifest  see `encodeManifest`
 *   trailer   format u16, offset of the manifest u48
 *
 * Trimmed logs and backups depend on checkpoints, so every later release must read both formats, including
 * the encodings of the records. Only index records may be ignored; see `storeFormat`.
 */
import { ByteReader, ByteWriter } from '../../base/index.ts';
import { VersionVector } from '../../causality/index.ts';
import {
  BLOCK_HEADER_BYTES,
  BlobDamagedError,
  type BlobStore,
  BlobWriter,
  intactBlocks,
  LogVersionError,
  type PartitionNumber,
  readBlock,
  readBlocks,
} from '../../log/index.ts';
import { BLOCKING_COMPRESSION, type Compression } from '../../runtime/index.ts';
import { decodePosition, encodePosition, type Position } from '../codec/record.ts';
import { unpackChunk } from './chunk-packing.ts';

const PACKED_FORMAT = 2;
const TRAILER_BYTES = 8;
/** The partition number that begins every store key. */
export const PREFIX_BYTES = 4;

export type StoreRecord = readonly [key: Buffer, value: Buffer];

/** The records of one chunk. */
export interface LoadedChunk {
  /** Decoded one by one, and so readable once. A chunk can have tens of thousands. */
  readonly records: Iterable<StoreRecord>;
  /** How much of the checkpoint has been read with them, from 0 to 1. */
  readonly share: number;
}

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

export interface PackedChunk {
  /** Without the partition number. */
  readonly firstKey: Uint8Array;
  readonly bytes: Uint8Array;
}

/** Writes the chunks, which come in key order, and syncs the blob. */
export async function writeCheckpointFile(
  blobs: BlobStore,
  name: string,
  manifest: CheckpointManifest,
  chunks: AsyncIterable<PackedChunk>,
): Promise<void> {
  const blob = new BlobWriter(blobs, name);
  const index = new ByteWriter(256);
  for await (const { firstKey, bytes } of chunks) {
    index.bytes(firstKey).uint(blob.size);
    await blob.appendBlock(bytes);
  }
  const indexOffset = blob.size;
  await blob.appendBlock(index.take());
  const trailer = Buffer.alloc(TRAILER_BYTES);
  trailer.writeUInt16BE(PACKED_FORMAT, 0);
  trailer.writeUIntBE(blob.size, 2, 6);
  await blob.appendBlock(encodeManifest(manifest, indexOffset));
  await blob.appendBlock(trailer);
  await blob.sync();
}

function* recordsIn(chunk: Buffer, partition: PartitionNumber): Generator<StoreRecord> {
  for (const reader = new ByteReader(chunk); reader.remaining > 0;) {
    const suffix = reader.bytes();
    const key = Buffer.allocUnsafe(PREFIX_BYTES + suffix.length);
    key.writeUInt32BE(partition, 0);
    key.set(suffix, PREFIX_BYTES);
    yield [key, reader.bytes()];
  }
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
  /** The size of the blob, which may be far below that of its records. */
  readonly sizeBytes: number;
  readonly source: PartitionNumber;
  readonly storeFormat: number;
  readonly createdMs: number;
  readonly position: Position;
  readonly horizon: VersionVector;
  readonly #blobs: BlobStore;
  /** Undefined for format 1. */
  readonly #compression: Compression | undefined;
  readonly #indexOffset: number;
  #index: { readonly firstKey: Uint8Array; readonly offset: number }[] | undefined;

  /** Reads only the manifest. @throws BlobDamagedError, LogVersionError */
  static async open(
    blobs: BlobStore,
    name: string,
    compression: Compression = BLOCKING_COMPRESSION,
  ): Promise<Checkpoint> {
    const size = await blobs.size(name);
    const trailer = await readBlock(blobs, name, Math.max(0, size - BLOCK_HEADER_BYTES - TRAILER_BYTES));
    if (trailer.length !== TRAILER_BYTES) throw new BlobDamagedError(`${name} has no trailer`);
    const format = trailer.readUInt16BE(0);
    if (format > PACKED_FORMAT) throw new LogVersionError(name, format, PACKED_FORMAT);
    const manifest = await readBlock(blobs, name, trailer.readUIntBE(2, 6));
    return new Checkpoint(
      { blobs, name, size },
      manifest,
      format === PACKED_FORMAT ? compression : undefined,
    );
  }

  private constructor(
    blob: { readonly blobs: BlobStore; readonly name: string; readonly size: number },
    manifest: Buffer,
    compression: Compression | undefined,
  ) {
    this.#blobs = blob.blobs;
    this.#compression = compression;
    this.name = blob.name;
    this.sizeBytes = blob.size;
    const reader = new ByteReader(manifest);
    this.#indexOffset = reader.uint();
    this.source = reader.uint();
    this.storeFormat = reader.uint();
    this.createdMs = reader.f64();
    this.position = decodePosition(reader.bytes());
    this.horizon = VersionVector.decode(reader);
  }

  /** All records, chunk by chunk, with the keys that they have in `partition`. */
  async *chunks(partition: PartitionNumber): AsyncGenerator<LoadedChunk> {
    const blocks = readBlocks(this.#blobs, this.name, this.#indexOffset);
    let readBytes = 0;
    const read = async () => {
      const { done, value } = await blocks.next();
      if (done) return undefined;
      readBytes += BLOCK_HEADER_BYTES + value.length;
      return { share: readBytes / this.#indexOffset, bytes: await this.#unpack(value) };
    };
    // One chunk is read and decompressed while the caller works on the one before.
    for (let chunk = await read(); chunk !== undefined;) {
      const reading = read();
      reading.catch(() => undefined);
      yield { records: recordsIn(chunk.bytes, partition), share: chunk.share };
      chunk = await reading;
    }
  }

  /** The records of the chunks that are not damaged, also if the manifest is. Their partition number is 0. */
  static async *intactChunks(
    blobs: BlobStore,
    name: string,
    compression: Compression,
  ): AsyncGenerator<Iterable<StoreRecord>> {
    const opened = await Checkpoint.open(blobs, name, compression).catch((error: unknown) => {
      if (!(error instanceof BlobDamagedError)) throw error;
    });
    for await (const { offset, payload } of intactBlocks(blobs, name)) {
      if (opened ? offset >= opened.#indexOffset : payload.length === TRAILER_BYTES) return;
      // Without a manifest, the chunks end at the first block that does not unpack.
      const chunk = await (opened
        ? opened.#unpack(payload)
        : unpackChunk(payload, compression).catch(() => undefined));
      if (chunk === undefined) return;
      yield recordsIn(chunk, 0);
    }
  }

  /** The value of one store key, whose partition number is ignored. Reads one chunk. */
  async get(key: Buffer): Promise<Buffer | undefined> {
    const suffix = key.subarray(PREFIX_BYTES);
    this.#index ??= await this.#readIndex();
    const chunk = this.#index.findLast(({ firstKey }) => suffix.compare(firstKey) >= 0);
    if (chunk === undefined) return undefined;
    const reader = new ByteReader(await this.#unpack(await readBlock(this.#blobs, this.name, chunk.offset)));
    while (reader.remaining > 0) {
      const [found, value] = [reader.bytes(), reader.bytes()];
      if (suffix.equals(found)) return Buffer.from(value);
    }
    return undefined;
  }

  #unpack(chunk: Buffer): Buffer | Promise<Buffer> {
    return this.#compression === undefined ? chunk : unpackChunk(chunk, this.#compression);
  }

  async #readIndex() {
    const reader = new ByteReader(await readBlock(this.#blobs, this.name, this.#indexOffset));
    const index = [];
    while (reader.remaining > 0) index.push({ firstKey: reader.bytes(), offset: reader.uint() });
    return index;
  }
}
