import { crc32 } from '../base/index.ts';

/**
 * The on-disk format of frames and groups. All integers are big-endian.
 *
 *   frame:  crc u32 | length u32 | kind u8 | partition u32 | lsn u48 | payload
 *   group:  a frame of kind `group`, then a body with one frame for each entry or control record. The group
 *           frame's payload is the segment's mark, its partition field the body's size, its LSN field the
 *           group's number.
 *
 * The CRC covers the rest of the frame and is seeded per segment, so a frame that lands in another file is
 * never valid there. `length` counts the bytes after it. A segment's unused space holds zeros, or what
 * an earlier segment left in the file.
 *
 * A group is one write and one sync, and the next group is written only after that sync. So an invalid group
 * is *torn*, and was never acknowledged, if no group follows it. It is *damaged* if one does.
 */
export const FrameKind = {
  group: 1,
  entry: 2,
  /** The partition's entries up to and including the LSN may be discarded. */
  trim: 3,
  /** The partition is deleted. */
  drop: 4,
  /** A segment is about to be deleted. The LSN field holds its number. */
  discard: 5,
  /** The heads and tails of all partitions, and the list of older segments. It opens every segment. */
  checkpoint: 6,
  /** The groups before this one are durable. A payload has their heads and tails; see confirmation.ts. */
  close: 7,
  /** The partition's entries are discarded, and its next entry follows the LSN. */
  start: 8,
} as const;

export type FrameKind = (typeof FrameKind)[keyof typeof FrameKind];

export const FRAME_HEADER_BYTES = 19;
export const MARK_BYTES = 8;
export const GROUP_HEADER_BYTES = FRAME_HEADER_BYTES + MARK_BYTES;

const LENGTH_OFFSET = 4;
const BODY_OFFSET = 8;
const KIND_OFFSET = 8;
const PARTITION_OFFSET = 9;
const LSN_OFFSET = 13;

export interface Frame {
  readonly kind: number;
  readonly partition: number;
  readonly lsn: number;
}

/** Writes one frame and returns where it ends. */
export function writeFrame(
  buffer: Buffer,
  offset: number,
  seed: number,
  frame: Frame,
  payload: Uint8Array | undefined,
): number {
  const end = offset + FRAME_HEADER_BYTES + (payload?.length ?? 0);
  buffer.writeUInt32BE(end - offset - BODY_OFFSET, offset + LENGTH_OFFSET);
  buffer[offset + KIND_OFFSET] = frame.kind;
  buffer.writeUInt32BE(frame.partition, offset + PARTITION_OFFSET);
  buffer.writeUIntBE(frame.lsn, offset + LSN_OFFSET, 6);
  if (payload !== undefined) buffer.set(payload, offset + FRAME_HEADER_BYTES);
  buffer.writeUInt32BE(crc32(buffer.subarray(offset + LENGTH_OFFSET, end), seed), offset);
  return end;
}

/** The end of the frame at `offset`, by its unverified length; undefined if no valid frame can be there. */
export function frameEnd(buffer: Buffer, offset: number): number | undefined {
  if (offset + FRAME_HEADER_BYTES > buffer.length) return undefined;
  const length = buffer.readUInt32BE(offset + LENGTH_OFFSET);
  return length < FRAME_HEADER_BYTES - BODY_OFFSET ? undefined : offset + BODY_OFFSET + length;
}

/** Whether the frame from `offset` to `end` matches its checksum. */
export function isFrameSound(buffer: Buffer, offset: number, end: number, seed: number): boolean {
  return crc32(buffer.subarray(offset + LENGTH_OFFSET, end), seed) === buffer.readUInt32BE(offset);
}

export function kindAt(buffer: Buffer, offset: number): number {
  return buffer[offset + KIND_OFFSET] ?? 0;
}

export function partitionAt(buffer: Buffer, offset: number): number {
  return buffer.readUInt32BE(offset + PARTITION_OFFSET);
}

export function lsnAt(buffer: Buffer, offset: number): number {
  return buffer.readUIntBE(offset + LSN_OFFSET, 6);
}

/** The values that tie frames to one segment. */
export interface SegmentMark {
  /** Random bytes in every group header. Clients never see them, so no payload can imitate a group. */
  readonly mark: Buffer;
  readonly seed: number;
}

export interface GroupHeader {
  readonly number: number;
  readonly bodyBytes: number;
}

export function writeGroupHeader(
  buffer: Buffer,
  offset: number,
  segment: SegmentMark,
  group: GroupHeader,
): number {
  const frame = { kind: FrameKind.group, partition: group.bodyBytes, lsn: group.number };
  return writeFrame(buffer, offset, segment.seed, frame, segment.mark);
}

/** The group header at `offset`; undefined unless a valid one is there. */
export function readGroupHeader(
  buffer: Buffer,
  offset: number,
  segment: SegmentMark,
): GroupHeader | undefined {
  const end = offset + GROUP_HEADER_BYTES;
  if (offset < 0 || frameEnd(buffer, offset) !== end || end > buffer.length) return undefined;
  if (kindAt(buffer, offset) !== FrameKind.group) return undefined;
  if (!buffer.subarray(offset + FRAME_HEADER_BYTES, end).equals(segment.mark)) return undefined;
  if (!isFrameSound(buffer, offset, end, segment.seed)) return undefined;
  return { number: lsnAt(buffer, offset), bodyBytes: partitionAt(buffer, offset) };
}

/** Whether every frame in [start, end) matches its checksum, and the last one ends exactly at `end`. */
export function isBodySound(buffer: Buffer, start: number, end: number, seed: number): boolean {
  let position = start;
  while (position < end) {
    const next = frameEnd(buffer, position);
    if (next === undefined || next > end || !isFrameSound(buffer, position, next, seed)) return false;
    position = next;
  }
  return position === end;
}
