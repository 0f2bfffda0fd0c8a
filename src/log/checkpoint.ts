/**
 * The file log is a series of *segment* files, which all partitions share. A segment consists of checksummed
 * *log frames*, written in *commit groups* of one sync each. Its *segment extent* says which groups it holds
 * and where they end. A partition's *log head* and *log tail* are its oldest and newest retained entries.
 */
import { ByteReader, ByteWriter } from '../base/index.ts';
import { PartitionTable } from './partition-table.ts';
import type { SegmentExtent } from './segment-footer.ts';

/**
 * A summary of everything before a segment, stored as its first frame: the older segments that must exist,
 * their extents, and the heads and tails of all partitions. So recovery replays only the newest segment,
 * notices a missing or shortened older one, and needs no old frames. This is not the checkpoint of a
 * partition's store that `partition/checkpoint` writes.
 */
export interface Checkpoint {
  readonly segments: readonly SegmentRecord[];
  readonly table: PartitionTable;
}

export interface SegmentRecord {
  readonly number: number;
  readonly extent: SegmentExtent;
}

export function encodeCheckpoint(checkpoint: Checkpoint): Buffer {
  const writer = new ByteWriter(4096);
  writer.uint(checkpoint.segments.length);
  for (const { number, extent } of checkpoint.segments) {
    writer.uint(number).uint(extent.firstGroup).uint(extent.lastGroup).uint(extent.dataEnd);
  }
  checkpoint.table.encode(writer);
  return writer.finish();
}

export function decodeCheckpoint(bytes: Uint8Array): Checkpoint {
  const reader = new ByteReader(bytes);
  const segments: SegmentRecord[] = [];
  for (let left = reader.uint(); left > 0; left--) {
    const number = reader.uint();
    const extent = { firstGroup: reader.uint(), lastGroup: reader.uint(), dataEnd: reader.uint() };
    segments.push({ number, extent });
  }
  return { segments, table: PartitionTable.decode(reader) };
}
