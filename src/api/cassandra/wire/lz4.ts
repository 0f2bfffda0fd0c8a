/**
 * LZ4 blocks. Before protocol version 5, a compressed body is the original's length as an [int], then a
 * block.
 */
import { violation } from './requests.ts';

const PREFIX_BYTES = 4;
const MATCH_MIN = 4;
const OFFSET_MAX = 0xffff;
/** A 4-bit length of this value continues in the following bytes. */
const LONG = 15;
/** The format demands that a block ends in 5 literals, and that no match starts in its last 12 bytes. */
const TAIL = { literals: 5, unmatched: 12 };
/** One byte of a block stands for at most this many. */
const EXPANSION_MAX = 255;
const HASH_BITS = 12;
/** After each 64 misses in a row, the search takes longer steps. */
const MISS_SHIFT = 6;
/** Below this length, a loop is faster than a call of `Buffer.copy`. */
const LOOP_BYTES_MAX = 32;

/**
 * By the hash of four bytes, the offset where they were last seen. Stale entries are harmless: matches are
 * verified.
 */
const positions = new Int32Array(1 << HASH_BITS);

function copy(from: Buffer, start: number, length: number, to: Buffer, at: number): void {
  if (length > LOOP_BYTES_MAX) from.copy(to, at, start, start + length);
  else for (let index = 0; index < length; index++) to[at + index] = from[start + index] as number;
}

export const compressBlock = (data: Buffer): Buffer => compress(data).subarray(PREFIX_BYTES);

export function compress(data: Buffer): Buffer {
  const out = Buffer.allocUnsafe(PREFIX_BYTES + data.length + Math.ceil(data.length / 255) + 16);
  let written = out.writeUInt32BE(data.length);
  let pending = 0;
  const writeRest = (length: number): void => {
    let rest = length - LONG;
    for (; rest >= 255; rest -= 255) out[written++] = 255;
    if (rest >= 0) out[written++] = rest;
  };
  const writeLiterals = (end: number, matchCode: number): void => {
    const length = end - pending;
    out[written++] = (Math.min(length, LONG) << 4) | Math.min(matchCode, LONG);
    writeRest(length);
    copy(data, pending, length, out, written);
    written += length;
  };
  const matchEnd = data.length - TAIL.literals;
  for (let at = 0, misses = 0; at <= data.length - TAIL.unmatched;) {
    const word = data.readInt32LE(at);
    const slot = Math.imul(word, 0x9e3779b1) >>> (32 - HASH_BITS);
    const offset = at - (positions[slot] as number);
    positions[slot] = at;
    if (offset <= 0 || offset > OFFSET_MAX || data.readInt32LE(at - offset) !== word) {
      at += 1 + (misses++ >> MISS_SHIFT);
      continue;
    }
    let end = at + MATCH_MIN;
    while (end < matchEnd && data[end] === data[end - offset]) end++;
    writeLiterals(at, end - at - MATCH_MIN);
    written = out.writeUInt16LE(offset, written);
    writeRest(end - at - MATCH_MIN);
    pending = at = end;
    misses = 0;
  }
  writeLiterals(data.length, 0);
  return out.subarray(0, written);
}

const damaged = (): never => violation('The body is not a valid LZ4 block');

/** @throws CqlError `protocol` unless the block is valid and has its stated length, at most `bytesMax`. */
export function decompress(body: Buffer, bytesMax: number): Buffer {
  const size = body.length < PREFIX_BYTES ? damaged() : body.readUInt32BE(0);
  if (size > bytesMax)
    violation(`Request is too big: length ${size} exceeds maximum allowed length ${bytesMax}`);
  return decompressBlock(body.subarray(PREFIX_BYTES), size);
}

/** @throws CqlError `protocol` unless the block is valid and gives `size` bytes. */
export function decompressBlock(body: Buffer, size: number): Buffer {
  if (size > EXPANSION_MAX * body.length) damaged();
  const out = Buffer.allocUnsafe(size);
  let at = 0;
  let written = 0;
  const readByte = (): number => body[at++] ?? damaged();
  const readLength = (nibble: number): number => {
    let length = nibble;
    for (let more = nibble === LONG; more;) {
      const byte = readByte();
      length += byte;
      more = byte === 255;
    }
    return length;
  };
  while (at < body.length) {
    const token = readByte();
    const literals = readLength(token >> 4);
    if (at + literals > body.length || written + literals > size) damaged();
    copy(body, at, literals, out, written);
    at += literals;
    written += literals;
    if (at === body.length) break;
    const offset = readByte() | (readByte() << 8);
    const end = written + MATCH_MIN + readLength(token & LONG);
    if (offset === 0 || offset > written || end > size) damaged();
    // A match may overlap its own output, so it is copied in pieces that double.
    for (const start = written - offset; written < end;) {
      const length = Math.min(written - start, end - written);
      copy(out, start, length, out, written);
      written += length;
    }
  }
  return written === size ? out : damaged();
}
