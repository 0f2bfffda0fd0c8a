/** Records are compared and copied where they lie, because a view of each would cost more than both. */

/** A key and its value, side by side in a buffer. A tombstone has an empty value. */
export interface StoredRecord {
  readonly bytes: Uint8Array;
  readonly keyAt: number;
  readonly valueAt: number;
  readonly end: number;
  readonly isTombstone: boolean;
}

/** Up to this many bytes, a loop is faster than a native copy. */
const LOOP_BYTES_MAX = 64;

export function compareRecords(a: StoredRecord, b: StoredRecord): number {
  const { bytes: left, keyAt: i } = a;
  const { bytes: right, keyAt: j } = b;
  const shared = Math.min(a.valueAt - i, b.valueAt - j);
  for (let k = 0; k < shared; k++) {
    const difference = (left[i + k] as number) - (right[j + k] as number);
    if (difference !== 0) return difference;
  }
  return a.valueAt - i - (b.valueAt - j);
}

/** Compares `bytes[from, to)` with `key`. */
export function compareAt(bytes: Uint8Array, from: number, to: number, key: Uint8Array): number {
  const shared = Math.min(to - from, key.length);
  for (let k = 0; k < shared; k++) {
    const difference = (bytes[from + k] as number) - (key[k] as number);
    if (difference !== 0) return difference;
  }
  return to - from - key.length;
}

export function copyInto(target: Uint8Array, at: number, bytes: Uint8Array, from: number, to: number): void {
  const length = to - from;
  if (length > LOOP_BYTES_MAX) target.set(length === bytes.length ? bytes : viewOf(bytes, from, to), at);
  else for (let k = 0; k < length; k++) target[at + k] = bytes[from + k] as number;
}

export function copyOf(bytes: Uint8Array, from: number, to: number): Buffer {
  const copy = Buffer.allocUnsafe(to - from);
  copyInto(copy, 0, bytes, from, to);
  return copy;
}

export function keyOf({ bytes, keyAt, valueAt }: StoredRecord): Buffer {
  return copyOf(bytes, keyAt, valueAt);
}

/** Cheaper than `Buffer.subarray`. */
export function viewOf(bytes: Uint8Array, from: number, to: number): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset + from, to - from);
}

/** A little-endian 32-bit integer. */
export function wordAt(bytes: Uint8Array, at: number): number {
  return (
    (bytes[at] as number) |
    ((bytes[at + 1] as number) << 8) |
    ((bytes[at + 2] as number) << 16) |
    ((bytes[at + 3] as number) << 24)
  );
}

export function setWord(bytes: Uint8Array, at: number, word: number): void {
  bytes[at] = word;
  bytes[at + 1] = word >>> 8;
  bytes[at + 2] = word >>> 16;
  bytes[at + 3] = word >>> 24;
}
