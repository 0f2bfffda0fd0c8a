/** CRC-32C (Castagnoli), which LevelDB uses and `node:zlib` lacks. Slicing by 8. */
const POLYNOMIAL = 0x82f63b78;
const MASK_DELTA = 0xa282ead8;

/** Eight tables of 256 entries: table `n` has the CRC of a byte followed by `n` zero bytes. */
const TABLES = Int32Array.from({ length: 2048 }, (_, index) => {
  let crc = index & 0xff;
  for (let bits = 8 * (1 + (index >> 8)); bits > 0; bits--) crc = (crc >>> 1) ^ (crc & 1 ? POLYNOMIAL : 0);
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

/** The checksum of `bytes`, unsigned. */
export function crc32c(bytes: Uint8Array): number {
  const { length } = bytes;
  let crc = -1;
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
