import { crc32 } from 'node:zlib';
import type { DiskFile } from '../runtime/index.ts';
import { MARK_BYTES, type SegmentMark } from './frame.ts';
import { LogDamagedError, LogVersionError, SegmentDamagedError } from './log.ts';
import type { SegmentExtent } from './segment-footer.ts';

/**
 * The first 4 KiB of a segment file. They are written once, before the file gets its name, so an invalid
 * header is always damage and never an unfinished write. The first 64 bytes keep their meaning in all
 * formats, so that any version can tell a newer file from a damaged one.
 *
 *   magic 8 | format u32 | crc u32 | segment number u48 | mark 8 | log id 16 | data end u32 | zeros
 *
 * Format 2 is a compacted segment: one group of entries up to `data end`, which is 0 in format 1.
 */
export interface SegmentHeader extends SegmentMark {
  readonly number: number;
  /** Random bytes that all segments of one log share. */
  readonly logId: Buffer;
  /** The extent of a compacted segment. It overrides the extent that later segments have on record. */
  readonly compacted?: SegmentExtent;
}

const PLAIN_FORMAT = 1;
const COMPACTED_FORMAT = 2;
const HEADER_BYTES = 64;
/** The offset of the first group. The header has a page to itself, so that no later write can tear it. */
export const DATA_START = 4096;

const MAGIC = Buffer.from('ORRERYLG', 'latin1');
const CRC_OFFSET = 12;
const DATA_END_OFFSET = 46;

export function compactedExtent(dataEnd: number): SegmentExtent {
  return { firstGroup: 1, lastGroup: 1, dataEnd };
}

/** Only tests pass `format`, to simulate a newer version. */
export function encodeSegmentHeader(
  header: Omit<SegmentHeader, 'seed'> & { readonly format?: number },
): Buffer {
  const bytes = Buffer.alloc(DATA_START);
  MAGIC.copy(bytes);
  bytes.writeUInt32BE(header.format ?? (header.compacted ? COMPACTED_FORMAT : PLAIN_FORMAT), 8);
  bytes.writeUIntBE(header.number, 16, 6);
  header.mark.copy(bytes, 22);
  header.logId.copy(bytes, 30);
  bytes.writeUInt32BE(header.compacted?.dataEnd ?? 0, DATA_END_OFFSET);
  bytes.writeUInt32BE(headerCrc(bytes), CRC_OFFSET);
  return bytes;
}

function decodeSegmentHeader(bytes: Buffer, name: string): SegmentHeader {
  if (bytes.length < HEADER_BYTES || !bytes.subarray(0, 8).equals(MAGIC)) {
    throw damage(name, 0, 'it does not start as a segment does');
  }
  if (bytes.readUInt32BE(CRC_OFFSET) !== headerCrc(bytes))
    throw damage(name, 0, 'its header does not check out');
  const format = bytes.readUInt32BE(8);
  if (format > COMPACTED_FORMAT) throw new LogVersionError(name, format, COMPACTED_FORMAT);
  const mark = Buffer.from(bytes.subarray(22, 30));
  return {
    number: bytes.readUIntBE(16, 6),
    mark,
    seed: seedOf(mark),
    logId: Buffer.from(bytes.subarray(30, 46)),
    ...(format === COMPACTED_FORMAT && { compacted: compactedExtent(bytes.readUInt32BE(DATA_END_OFFSET)) }),
  };
}

/** @throws LogVersionError for a newer format, LogDamagedError unless it is the header of that segment. */
export async function readHeader(file: Pick<DiskFile, 'read'>, number: number): Promise<SegmentHeader> {
  const name = segmentName(number);
  const header = decodeSegmentHeader(await file.read(0, HEADER_BYTES), name);
  if (header.number !== number) throw damage(name, 0, `it says that it is segment ${header.number}`);
  return header;
}

export function seedOf(mark: Buffer): number {
  return crc32(mark);
}

function headerCrc(bytes: Buffer): number {
  const head = Buffer.from(bytes.subarray(0, HEADER_BYTES));
  head.writeUInt32BE(0, CRC_OFFSET);
  return crc32(head);
}

/** Eight random bytes from a UUID: its first 4 and last 4, which have no fixed bits. */
export function markOf(uuid: string): Buffer {
  const digits = uuid.replaceAll('-', '');
  // Not from the pool, of which each segment would keep a slab alive.
  return Buffer.alloc(MARK_BYTES, digits.slice(0, 8) + digits.slice(24), 'hex');
}

/** Ends the name of a file that is not a segment yet, or no longer. */
export const UNFINISHED = '.new';

export function segmentName(number: number): string {
  return `${String(number).padStart(12, '0')}.segment`;
}

export function segmentPath(directory: string, number: number): string {
  return `${directory}/${segmentName(number)}`;
}

/** Undefined for the names of other files. */
export function segmentNumber(name: string): number | undefined {
  const match = /^(\d{12})\.segment$/.exec(name);
  return match === null ? undefined : Number(match[1]);
}

/** Adds the log's folder to a damage error. Returns any other error as it is. */
export function inFolder<E>(error: E, directory: string): E | LogDamagedError {
  if (!(error instanceof LogDamagedError)) return error;
  return new SegmentDamagedError(`${error.message} (in ${directory})`, { cause: error });
}

/** Every damage error names the file and the offset, for the operator who must inspect it. */
export function damage(name: string, offset: number, reason: string): LogDamagedError {
  return new LogDamagedError(`log segment ${name} is damaged at offset ${offset}: ${reason}`);
}
