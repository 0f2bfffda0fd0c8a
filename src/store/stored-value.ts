/**
 * A stored value is the caller's value followed by a checksum of its key and itself, verified on every read.
 *
 * A stored value is therefore never empty, which matters: classic-level 3.0.0 leaks 32 bytes for each empty
 * value that is put.
 */
import { crc32, crc32c } from '../base/index.ts';
import { StoreDamagedError } from './store.ts';

const CHECKSUM_BYTES = 4;
const EMPTY = Buffer.alloc(0);
/** Any item of the NoSQL API fits. Pages that no value has reached take no memory. */
const SCRATCH = Buffer.allocUnsafeSlow((2 << 20) + (64 << 10));
/** Views of the scratch buffer by length. Most records are short, and a view costs more than their copy. */
const SHORT_VIEWS = Array.from({ length: 64 }, (_, length) => SCRATCH.subarray(0, length));

/** The result is valid only until the next call: the engine copies it at once. */
export function toStored(key: Uint8Array, value: Uint8Array): Buffer {
  const length = value.length + CHECKSUM_BYTES;
  const stored =
    length > SCRATCH.length
      ? Buffer.allocUnsafe(length)
      : (SHORT_VIEWS[length] ?? SCRATCH.subarray(0, length));
  stored.set(value);
  stored.writeUInt32LE(checksum(key, value), value.length);
  return stored;
}

/** @throws StoreDamagedError when the key or the value differs from what was written. */
export function fromStored(key: Uint8Array, stored: Buffer): Buffer {
  const length = stored.length - CHECKSUM_BYTES;
  const value = length > 0 ? stored.subarray(0, length) : EMPTY;
  if (length < 0 || stored.readUInt32LE(length) !== checksum(key, value))
    throw new StoreDamagedError('a record does not match its checksum');
  return value;
}

function checksum(key: Uint8Array, value: Uint8Array): number {
  return crc32(value, crc32c(key));
}
