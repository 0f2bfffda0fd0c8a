import { NAME_HASH_SEED, nextNameHash } from './name-stack.ts';

/**
 * Up to this many bytes, a JavaScript loop is much faster than a native call. That is enough to tell most
 * keys apart and to copy most values.
 */
const BY_HAND_MAX = 32;

/** Negative, zero or positive as `a` sorts before, with or after `b`, byte by byte, shorter first. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const shared = Math.min(a.length, b.length);
  const byHand = Math.min(shared, BY_HAND_MAX);
  for (let i = 0; i < byHand; i++) {
    const difference = (a[i] as number) - (b[i] as number);
    if (difference !== 0) return difference;
  }
  return byHand === shared ? a.length - b.length : Buffer.compare(a, b);
}

/** `unsharedBytes` makes no copy if the backing buffer holds at most this many other bytes. */
const SLACK_BYTES = 512;

/**
 * Copies a view of a larger buffer, such as a network frame or Buffer's pool. In a cache, the view would keep
 * that buffer alive, and the cache would hold many times what it counts.
 */
export function unsharedBytes<Bytes extends Uint8Array>(bytes: Bytes): Bytes | Buffer {
  if (bytes.buffer.byteLength <= bytes.length + SLACK_BYTES) return bytes;
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}

/** A copy of the first `length` bytes. */
export function copyBytes(bytes: Uint8Array, length = bytes.length): Buffer {
  if (length > BY_HAND_MAX) return Buffer.from(bytes.subarray(0, length));
  const copy = Buffer.allocUnsafe(length);
  for (let i = 0; i < length; i++) copy[i] = bytes[i] as number;
  return copy;
}

/** The first key after every key that starts with `prefix`; undefined when there is none (all 0xFF). */
export function prefixEnd(prefix: Uint8Array): Buffer | undefined {
  for (let length = prefix.length; length > 0; length--) {
    const last = prefix[length - 1] ?? 0;
    if (last === 0xff) continue;
    const end = copyBytes(prefix, length);
    end[length - 1] = last + 1;
    return end;
  }
  return undefined;
}

/** A native call writes longer texts faster. */
const SHORT_TEXT_MAX = 96;

/**
 * Writes a short ASCII text, as most keys are, without a native call. Returns false for any other text, and
 * may then have overwritten up to `text.length` bytes.
 */
export function writeShortAscii(bytes: Uint8Array, at: number, text: string): boolean {
  if (text.length > SHORT_TEXT_MAX) return false;
  let all = 0;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    all |= unit;
    bytes[at + i] = unit;
  }
  return all < 0x80;
}

/** The Latin-1 bytes of a text, from the index `from` on. */
export function latin1Bytes(text: string, from = 0): Buffer {
  if (text.length - from > SHORT_TEXT_MAX) return Buffer.from(text.slice(from), 'latin1');
  const bytes = Buffer.allocUnsafe(text.length - from);
  for (let i = from; i < text.length; i++) bytes[i - from] = text.charCodeAt(i);
  return bytes;
}

/** The same memory as a Buffer, without a copy. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return bytes instanceof Buffer ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

const RECENT_LENGTH_MAX = 20;
/** Short texts by a hash of their bytes. Each replaces the earlier one in its slot. */
const recentTexts = new Array<string>(1_024).fill('');
/** An argument list of each length, with which `String.fromCharCode` is cheaper than `Buffer.toString`. */
const codeLists = Array.from({ length: RECENT_LENGTH_MAX + 1 }, (_, length) =>
  Array.from({ length }, () => 0),
);

/**
 * The text of a few ASCII bytes; undefined for more or other bytes. Documents repeat their names and many
 * values. A string that is used again is not allocated again, and a map does not hash it again.
 */
export function shortAsciiIn(bytes: Buffer, from: number, to: number): string | undefined {
  const length = to - from;
  if (length > RECENT_LENGTH_MAX) return undefined;
  let hash = NAME_HASH_SEED;
  for (let at = from; at < to; at++) {
    const byte = bytes[at] as number;
    if (byte > 0x7f) return undefined;
    hash = nextNameHash(hash, byte);
  }
  const slot = (hash ^ (hash >>> 16)) & (recentTexts.length - 1);
  const recent = recentTexts[slot] as string;
  let isSame = recent.length === length;
  for (let at = 0; isSame && at < length; at++) isSame = recent.charCodeAt(at) === bytes[from + at];
  if (isSame) return recent;
  const codes = codeLists[length] as number[];
  for (let at = 0; at < length; at++) codes[at] = bytes[from + at] as number;
  const text = String.fromCharCode(...codes);
  recentTexts[slot] = text;
  return text;
}
