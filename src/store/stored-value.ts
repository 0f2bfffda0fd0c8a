/**
 * A stored value is the caller's value followed by a checksum of its key and itself, verified on every read.
 *
 * A stored value is therefore never empty, which matters: classic-level 3.0.0 leaks 32 bytes for each empty
 * value that is put.
 */
import { crc32 } from 'node:zlib';
import { crc32c } from '../base/index.ts';
import { StoreDamagedError } from './store.ts';

const CHECKSUM_BYTES = 4;
const EMPTY = Buffer.alloc(0);
const SCRATCH = Buffer.allocUnsafeSlow(64 << 10);

/** The result is valid only until the next call: the engine copies it at once. */
export function toStored(key: Uint8Array, value: Uint8Array): Buffer {
  const length = value.length + CHECKSUM_BYTES;
  const stored = length <= SCRATCH.length ? SCRATCH.subarray(0, length) : Buffer.allocUnsafe(length);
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

/** Keys are short, so JavaScript sums them faster than a call into zlib would. */
function checksum(key: Uint8Array, value: Uint8Array): number {
  const ofKey = crc32c(key);
  return value.length === 0 ? ofKey : crc32(value, ofKey);
}
