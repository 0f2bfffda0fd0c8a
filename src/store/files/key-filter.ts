/** A blocked Bloom filter of keys, as run files store it: each key sets six bits in one 64-bit word. */
import { fmix32 } from '../../base/index.ts';
import { setWord, wordAt } from './record.ts';

/** Gives about one false positive in 250. */
const KEYS_PER_WORD = 4;

/** FNV-1a, mixed. */
export function hashKey(bytes: Uint8Array, from: number, to: number): number {
  let hash = 0x811c9dc5 | 0;
  for (let at = from; at < to; at++) hash = Math.imul(hash ^ (bytes[at] as number), 0x01000193);
  return fmix32(hash) | 0;
}

export function buildFilter(hashes: readonly number[]): Buffer {
  const filter = Buffer.alloc(8 * Math.ceil(hashes.length / KEYS_PER_WORD));
  for (const hash of hashes) {
    const at = placeOf(hash, filter.length);
    const bits = fmix32(hash);
    setWord(filter, at, wordAt(filter, at) | threeBits(bits));
    setWord(filter, at + 4, wordAt(filter, at + 4) | threeBits(bits >>> 15));
  }
  return filter;
}

/** The filter is the first `length` of `bytes`. */
export function mayHave(bytes: Uint8Array, length: number, hash: number): boolean {
  const at = placeOf(hash, length);
  const bits = fmix32(hash);
  return ((threeBits(bits) & ~wordAt(bytes, at)) | (threeBits(bits >>> 15) & ~wordAt(bytes, at + 4))) === 0;
}

function placeOf(hash: number, length: number): number {
  return 8 * ((hash >>> 1) % (length >> 3));
}

function threeBits(bits: number): number {
  return (1 << bits) | (1 << (bits >>> 5)) | (1 << (bits >>> 10));
}
