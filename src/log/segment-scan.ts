/**
 * Scans the groups of a segment file, and classifies the bytes that follow the last valid one.
 *
 * A *segment* is one file of the log, and is allocated in advance. A *commit group* is what one write and
 * sync added to it. A crash can leave the last group incomplete (*torn*), which is harmless, since it was
 * never acknowledged. But if a later group follows an unreadable one, durable data is damaged. Every group
 * header has the segment's random *segment mark*, so a search for the mark finds later groups.
 */

import type { DiskFile } from '../runtime/index.ts';
import { FRAME_HEADER_BYTES, GROUP_HEADER_BYTES, isBodySound, readGroupHeader } from './frame.ts';
import { DATA_START, type SegmentHeader } from './segment-header.ts';

/** One turn of the event loop verifies a window, also for the scrub and for compaction. */
const WINDOW_BYTES = 256 << 10;
const ZEROS = Buffer.alloc(WINDOW_BYTES);

/** A file read front to back through one buffer. */
export class FileWindow {
  readonly file: Pick<DiskFile, 'read'>;
  readonly size: number;
  #start = 0;
  #buffer: Buffer = Buffer.alloc(0);

  constructor(file: Pick<DiskFile, 'read'>, size: number) {
    this.file = file;
    this.size = size;
  }

  static async over(file: DiskFile): Promise<FileWindow> {
    return new FileWindow(file, await file.size());
  }

  /** The bytes at `position` if they are in memory; shorter at the end of the file. */
  peek(position: number, length: number): Buffer | undefined {
    const start = position - this.#start;
    const end = start + Math.min(length, Math.max(0, this.size - position));
    return start >= 0 && end <= this.#buffer.length ? this.#buffer.subarray(start, end) : undefined;
  }

  async load(position: number, length: number): Promise<Buffer> {
    const wanted = Math.min(Math.max(length, WINDOW_BYTES), Math.max(0, this.size - position));
    this.#buffer = await this.file.read(position, wanted);
    this.#start = position;
    return this.#buffer.subarray(0, length);
  }
}

export interface ScannedGroup {
  readonly number: number;
  /** Holds the group's frames from `start` to `end`. */
  readonly buffer: Buffer;
  readonly start: number;
  readonly end: number;
  /** The file offset that corresponds to `start`. */
  readonly offset: number;
}

export interface ScannedExtent {
  /** Undefined when the segment holds no group. */
  readonly firstGroup: number | undefined;
  readonly lastGroup: number;
  readonly dataEnd: number;
  /** The last group with its header, which ends at `dataEnd`; empty if there is none. */
  readonly lastBytes: Buffer;
}

/** Visits the groups of a segment in order, and stops at the first that is invalid or out of sequence. */
export async function scanGroups(
  window: FileWindow,
  header: SegmentHeader,
  visit: (group: ScannedGroup) => void,
): Promise<ScannedExtent> {
  let position = DATA_START;
  let firstGroup: number | undefined;
  let lastGroup = 0;
  let lastBytes: Buffer = Buffer.alloc(0);
  for (;;) {
    const head =
      window.peek(position, GROUP_HEADER_BYTES) ?? (await window.load(position, GROUP_HEADER_BYTES));
    const group = readGroupHeader(head, 0, header);
    if (group === undefined || (firstGroup !== undefined && group.number !== lastGroup + 1)) break;
    const bytes = GROUP_HEADER_BYTES + group.bodyBytes;
    // Do not allocate a buffer for a length that exceeds the file.
    if (position + bytes > window.size) break;
    const buffer = window.peek(position, bytes) ?? (await window.load(position, bytes));
    if (buffer.length < bytes || !isBodySound(buffer, GROUP_HEADER_BYTES, bytes, header.seed)) break;
    firstGroup ??= group.number;
    lastGroup = group.number;
    lastBytes = buffer;
    visit({
      number: group.number,
      buffer,
      start: GROUP_HEADER_BYTES,
      end: bytes,
      offset: position + GROUP_HEADER_BYTES,
    });
    position += bytes;
  }
  return { firstGroup, lastGroup, dataEnd: position, lastBytes };
}

export interface TornTail {
  /** The offset of a group written after the unreadable one. It proves that the missing data was durable. */
  readonly laterGroup: number | undefined;
  /** An offset after the last non-zero byte; the end of the valid groups if only zeros follow them. */
  readonly dirtyEnd: number;
}

/** Examines the bytes after a segment's valid groups, to tell a torn tail from damage. */
export async function inspectRemains(
  window: FileWindow,
  header: SegmentHeader,
  good: ScannedExtent,
): Promise<TornTail> {
  const from = good.dataEnd;
  let dirtyEnd = from;
  // Chunks overlap by one header, so that a header on their boundary is seen.
  const step = WINDOW_BYTES - GROUP_HEADER_BYTES;
  for (let position = from; position < window.size; position += step) {
    const chunk = await window.file.read(position, Math.min(WINDOW_BYTES, window.size - position));
    if (chunk.equals(ZEROS.subarray(0, chunk.length))) continue;
    dirtyEnd = position + chunk.length;
    for (let at = chunk.indexOf(header.mark); at >= 0; at = chunk.indexOf(header.mark, at + 1)) {
      const start = at - FRAME_HEADER_BYTES;
      const group = readGroupHeader(chunk, start, header);
      if (group === undefined) continue;
      // The next group in sequence is the torn one; only a later group proves damage.
      const isNext = good.firstGroup === undefined || group.number === good.lastGroup + 1;
      if (position + start > from || !isNext) return { laterGroup: position + start, dirtyEnd };
    }
  }
  return { laterGroup: undefined, dirtyEnd };
}

/** Overwrites [start, end) with zeros. The caller syncs. */
export async function writeZeros(file: DiskFile, start: number, end: number): Promise<void> {
  for (let position = start; position < end; position += WINDOW_BYTES) {
    await file.write(position, [ZEROS.subarray(0, Math.min(WINDOW_BYTES, end - position))]);
  }
}
