/**
 * A chunk of a checkpoint of format 2 begins with a varint. 0 means that its records follow as they are. Any
 * other number is their length, and they follow compressed.
 */
import { assert, ByteReader, ByteWriter } from '../../base/index.ts';
import type { Compression } from '../../runtime/index.ts';

/** The first byte of a chunk that is not compressed. */
export const PLAIN = 0;
const SAMPLE_BYTES = 16 << 10;

/**
 * Compresses a plain chunk, unless that does not pay. A sample of a long chunk must shrink to half: binary
 * data in base64 or hexadecimal does not, and would cost the most to compress and decompress.
 */
export async function packChunk(plain: Buffer, compression: Compression): Promise<Buffer> {
  assert(plain[0] === PLAIN, 'a chunk is packed once');
  const records = plain.subarray(1);
  if (records.length > 4 * SAMPLE_BYTES) {
    const middle = records.length >> 1;
    const sample = await compression.compress(records.subarray(middle, middle + SAMPLE_BYTES));
    if (2 * sample.length > SAMPLE_BYTES) return plain;
  }
  const compressed = await compression.compress(records);
  const packed = new ByteWriter(8 + compressed.length).uint(records.length).raw(compressed).take();
  return packed.length < plain.length ? packed : plain;
}

/** The records of a chunk whose checksum has been verified. */
export async function unpackChunk(chunk: Buffer, compression: Compression): Promise<Buffer> {
  const reader = new ByteReader(chunk);
  const length = reader.uint();
  if (length === PLAIN) return reader.rest();
  const records = await compression.decompress(reader.rest(), length);
  assert(records.length === length, 'a chunk decompresses to the length that it states');
  return records;
}
