/**
 * A batch with a large entry is committed slice by slice, and then as a reference to its slices. One long
 * commit would hold up the heartbeats of every stream in the cluster, and so end their leases.
 *
 * A slice is a row of the partition `-1 - P`. Its `last_lsn` is the `seq` of the swap that wrote it, and its
 * `first_lsn` is the last LSN of its batch, by which it is purged.
 */

import type { Batch } from '../log.ts';
import type { SlicedBatch } from './log-engine.ts';

const SLICE_BYTES = 1 << 20;
/** Marks a reference. It takes the place of a batch's format byte, after the checksum. */
const REFERENCE_FORMAT = 0xff;
const FORMAT_OFFSET = 4;
const SEQ_BYTES = 6;
const FIRST_SEQ_OFFSET = FORMAT_OFFSET + 1;
const LAST_SEQ_OFFSET = FIRST_SEQ_OFFSET + SEQ_BYTES;
const REFERENCE_BYTES = LAST_SEQ_OFFSET + SEQ_BYTES;

export const slicePartitionOf = ({ partition }: Batch): number => -1 - partition;

export function slice(batch: Batch, firstSeq: number): SlicedBatch {
  const slices = Array.from({ length: Math.ceil(batch.data.length / SLICE_BYTES) }, (_, at) => ({
    partition: slicePartitionOf(batch),
    firstLsn: batch.lastLsn,
    lastLsn: firstSeq + at,
    data: batch.data.subarray(at * SLICE_BYTES, (at + 1) * SLICE_BYTES),
  }));
  const data = Buffer.alloc(REFERENCE_BYTES);
  data[FORMAT_OFFSET] = REFERENCE_FORMAT;
  data.writeUIntBE(firstSeq, FIRST_SEQ_OFFSET, SEQ_BYTES);
  data.writeUIntBE(firstSeq + slices.length - 1, LAST_SEQ_OFFSET, SEQ_BYTES);
  return { slices, reference: { ...batch, data } };
}

/** Undefined for an ordinary batch. The checksum of the joined slices also covers their reference. */
export function seqsOf({ data }: Batch): readonly [first: number, last: number] | undefined {
  if (data.length !== REFERENCE_BYTES || data[FORMAT_OFFSET] !== REFERENCE_FORMAT) return undefined;
  return [data.readUIntBE(FIRST_SEQ_OFFSET, SEQ_BYTES), data.readUIntBE(LAST_SEQ_OFFSET, SEQ_BYTES)];
}
