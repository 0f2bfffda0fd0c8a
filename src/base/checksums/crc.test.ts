import { crc32 as zlibCrc32 } from 'node:zlib';
import { expect, test } from 'vitest';
import { SeededRandom } from '../../../test/simulation/environment/seeded-random.ts';
import { crc32, crc32c } from './crc.ts';
import { FOLDED_BYTES_MIN, foldMessage } from './crc-folding.ts';

const random = new SeededRandom(1);
const noise = Buffer.from(Array.from({ length: 100_000 }, () => 256 * random.next()));
const around = (length) => [-48, -16, -1, 0, 1, 16, 63, 64].map((step) => length + step);
const LENGTHS = [0, 1, ...[48, 64, FOLDED_BYTES_MIN, 24 << 10, 48 << 10, 99_000].flatMap(around)];
const messages = LENGTHS.map((length, n) => noise.subarray(n, n + length));

function bitwiseCrc32c(bytes) {
  let crc = -1;
  for (let at = 0; at < bytes.length; at++) {
    crc ^= bytes[at];
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (-(crc & 1) & 0x82f63b78);
  }
  return ~crc >>> 0;
}

test('CRC-32 equals that of zlib, for every seed and length', () => {
  for (const seed of [0, 1, 0x8000_0001, 0xffff_ffff])
    for (const bytes of messages)
      expect(crc32(bytes, seed)).toBe(bytes.length === 0 ? seed : zlibCrc32(bytes, seed));
});

test('CRC-32C equals its definition', () => {
  expect(crc32c(Buffer.from('123456789'))).toBe(0xe306_9283);
  for (const bytes of messages) expect(crc32c(bytes)).toBe(bitwiseCrc32c(bytes));
});

test('a long message is folded to about the degree of the multiple', () => {
  expect(foldMessage(noise, 0, [203, 186, 123, 85, 79, 0])).toHaveLength(204 * 16 + (noise.length % 64));
});
