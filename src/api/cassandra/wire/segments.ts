/**
 * The outer framing of protocol version 5. A segment has a header with a CRC24, a payload, and the payload's
 * CRC32, all little-endian. Its payload holds whole frames, or a part of one long frame.
 */
import { crc32 } from 'node:zlib';
import type { ByteQueue } from './byte-queue.ts';
import { compressBlock, decompressBlock } from './lz4.ts';
import { violation } from './requests.ts';

/** Each length in a header has 17 bits. */
const LENGTH_RANGE = 2 ** 17;
const PAYLOAD_BYTES_MAX = LENGTH_RANGE - 1;
const CRC24 = { bytes: 3, initial: 0x875060, polynomial: 0x1974f0b };
const CRC32 = { bytes: 4, initial: crc32(Buffer.of(0xfa, 0x2d, 0x55, 0xca)) };

/**
 * The size of a header's fields. With LZ4 they include the uncompressed length, or 0 if the payload is
 * stored.
 */
const fieldBytesOf = (isCompressed: boolean): number => (isCompressed ? 5 : 3);

function crc24(data: Buffer, length: number): number {
  let crc = CRC24.initial;
  for (let at = 0; at < length; at++) {
    crc ^= (data[at] as number) << 16;
    for (let bit = 0; bit < 8; bit++) crc = crc & 0x800000 ? (crc << 1) ^ CRC24.polynomial : crc << 1;
  }
  return crc;
}

/**
 * Removes a segment from the input and returns its payload; undefined until a whole one has arrived.
 * @throws CqlError `protocol` if it is damaged, or as soon as its header announces more than `bytesMax`.
 */
export function takeSegment(input: ByteQueue, isCompressed: boolean, bytesMax: number): Buffer | undefined {
  const fieldBytes = fieldBytesOf(isCompressed);
  const start = fieldBytes + CRC24.bytes;
  const header = input.peek(start);
  if (header === undefined) return undefined;
  if (header.readUIntLE(fieldBytes, CRC24.bytes) !== crc24(header, fieldBytes))
    violation('CRC mismatch in the header of a segment');
  const fields = header.readUIntLE(0, fieldBytes);
  const length = fields % LENGTH_RANGE;
  const originalLength = isCompressed ? Math.floor(fields / LENGTH_RANGE) % LENGTH_RANGE : 0;
  if (Math.max(length, originalLength) > bytesMax)
    violation(`Request is too big: a segment exceeds maximum allowed length ${bytesMax}`);
  const segment = input.take(start + length + CRC32.bytes);
  if (segment === undefined) return undefined;
  const payload = segment.subarray(start, start + length);
  if (segment.readUInt32LE(start + length) !== payloadCrc(payload))
    violation('CRC mismatch in the payload of a segment');
  return originalLength === 0 ? payload : decompressBlock(payload, originalLength);
}

const payloadCrc = (payload: Buffer): number =>
  payload.length === 0 ? CRC32.initial : crc32(payload, CRC32.initial);

/**
 * Wraps one frame, or several that fit into one segment. `compressedBytesMin` is the least payload to
 * compress, and undefined on a connection without LZ4.
 */
export function toSegments(frames: Buffer, compressedBytesMin: number | undefined): Buffer {
  const isSelfContained = frames.length <= PAYLOAD_BYTES_MAX;
  if (isSelfContained) return segmentOf(frames, true, compressedBytesMin);
  const segments: Buffer[] = [];
  for (let at = 0; at < frames.length; at += PAYLOAD_BYTES_MAX)
    segments.push(segmentOf(frames.subarray(at, at + PAYLOAD_BYTES_MAX), false, compressedBytesMin));
  return Buffer.concat(segments);
}

function segmentOf(
  original: Buffer,
  isSelfContained: boolean,
  compressedBytesMin: number | undefined,
): Buffer {
  const isCompressed = compressedBytesMin !== undefined;
  const block = isCompressed && original.length >= compressedBytesMin ? compressBlock(original) : original;
  const payload = block.length < original.length ? block : original;
  let fields = Number(isSelfContained);
  if (isCompressed) fields = fields * LENGTH_RANGE + (payload === original ? 0 : original.length);
  const fieldBytes = fieldBytesOf(isCompressed);
  const segment = Buffer.allocUnsafe(fieldBytes + CRC24.bytes + payload.length + CRC32.bytes);
  segment.writeUIntLE(fields * LENGTH_RANGE + payload.length, 0, fieldBytes);
  const start = segment.writeUIntLE(crc24(segment, fieldBytes), fieldBytes, CRC24.bytes);
  segment.writeUInt32LE(payloadCrc(payload), start + payload.copy(segment, start));
  return segment;
}
