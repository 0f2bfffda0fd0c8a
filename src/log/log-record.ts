/**
 * The unit that group commit passes to an engine. In the file log, it becomes one or more checksummed
 * *log frames* in the stream that all partitions share (frame.ts).
 */
import { FRAME_HEADER_BYTES, type FrameKind } from './frame.ts';
import type { PartitionState } from './partition-table.ts';

/** A unit to make durable: consecutive entries of one partition, or a control record such as a trim. */
export interface LogRecord {
  readonly kind: FrameKind;
  readonly partition: number;
  /** For entries, the LSN of the first payload. */
  readonly lsn: number;
  /** Each payload becomes one frame. If undefined, the record is one frame without a payload. */
  readonly payloads?: readonly Uint8Array[];
  /** For entries, the state of their partition. */
  readonly state?: PartitionState;
}

/** Bytes that a record takes in the stream. */
export function recordBytes(record: Pick<LogRecord, 'payloads'>): number {
  if (record.payloads === undefined) return FRAME_HEADER_BYTES;
  let bytes = record.payloads.length * FRAME_HEADER_BYTES;
  for (const payload of record.payloads) bytes += payload.length;
  return bytes;
}
