/**
 * CRC-32, and the CRC-32C (Castagnoli) that LevelDB uses and `node:zlib` lacks. Long messages are folded
 * first, which is twice as fast as zlib, and faster still than a table.
 */
import { crc32 as zlibCrc32 } from 'node:zlib';
import { FOLDED_BYTES_MIN, foldMessage, type SparseMultiple } from './crc-folding.ts';

const CRC32_MULTIPLE: SparseMultiple = [203, 186, 123, 85, 79, 0];
const CRC32C_MULTIPLE: SparseMultiple = [209, 144, 54, 39, 14, 0];
/** The seed with which the CRC of a folded message begins. */
const FOLDED_SEED = 0xffff_ffff;
const MASK_DELTA = 0xa282ead8;

/** For CRC-32C, by slicing by 8. Table `n` has the CRC of each byte followed by `n` zero bytes. */
const TABLES = Int32Array.from({ length: 256 * 8 }, (_, index) => {
  let crc = index & 0xff;
  for (let bits = 8 * (1 + (index >> 8)); bits > 0; bits--) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
  return crc;
});

/** For fewer bytes a DataView costs more than it saves. */
const SLICED_BYTES_MIN = 64;

/** The CRC of four bytes, by the four tables that begin at `first`. */
function ofWord(word: number, first: number): number {
  return (
    (TABLES[first + 768 + (word & 0xff)] as number) ^
    (TABLES[first + 512 + ((word >>> 8) & 0xff)] as number) ^
    (TABLES[first + 256 + ((word >>> 16) & 0xff)] as number) ^
    (TABLES[first + (word >>> 24)] as number)
  );
}

/** The CRC-32 of `bytes`, unsigned, continued from the checksum `seed`. */
export function crc32(bytes: Uint8Array, seed = 0): number {
  // For an empty buffer, zlib may return 0 instead of the seed.
  if (bytes.length === 0) return seed >>> 0;
  const folded = bytes.length >= FOLDED_BYTES_MIN ? foldMessage(bytes, seed, CRC32_MULTIPLE) : undefined;
  return folded === undefined ? zlibCrc32(bytes, seed) : zlibCrc32(folded, FOLDED_SEED);
}

/** The CRC-32C of `bytes`, unsigned. */
export function crc32c(bytes: Uint8Array): number {
  const folded = bytes.length >= FOLDED_BYTES_MIN ? foldMessage(bytes, 0, CRC32C_MULTIPLE) : undefined;
  return folded === undefined ? slicedCrc32c(bytes, 0) : slicedCrc32c(folded, FOLDED_SEED);
}

function slicedCrc32c(bytes: Uint8Array, seed: number): number {
  const { length } = bytes;
  let crc = ~seed;
  let at = 0;
  if (length >= SLICED_BYTES_MIN) {
    const words = new DataView(bytes.buffer, bytes.byteOffset, length);
    for (; at + 8 <= length; at += 8)
      crc = ofWord(crc ^ words.getInt32(at, true), 1024) ^ ofWord(words.getInt32(at + 4, true), 0);
  }
  for (; at < length; at++) crc = (TABLES[(crc ^ (bytes[at] as number)) & 0xff] as number) ^ (crc >>> 8);
  return ~crc >>> 0;
}

/** The checksum in the rotated form that LevelDB stores. */
export function maskedCrc32c(bytes: Uint8Array): number {
  const crc = crc32c(bytes);
  return (((crc >>> 15) | (crc << 17)) + MASK_DELTA) >>> 0;
}
