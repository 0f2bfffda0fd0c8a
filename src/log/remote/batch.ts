/** Layout: crc u32 | format u8 | (length u32 | entry)*. The CRC also covers the partition and the LSNs. */

import { crc32 } from 'node:zlib';
import { assert } from '../../base/index.ts';
import { LogDamagedError, LogVersionError, type Lsn, type PartitionNumber } from '../log.ts';
import type { Batch } from './log-engine.ts';

const FORMAT = 1;
const CRC_BYTES = 4;
const LENGTH_BYTES = 4;

export function encodeBatch(
  partition: PartitionNumber,
  firstLsn: Lsn,
  entries: readonly Uint8Array[],
): Batch {
  assert(firstLsn >= 1, 'LSNs begin at 1');
  assert(entries.length > 0, 'a batch holds an entry');
  const size = entries.reduce((sum, entry) => sum + LENGTH_BYTES + entry.length, CRC_BYTES + 1);
  const data = Buffer.allocUnsafeSlow(size);
  let offset = data.writeUInt8(FORMAT, CRC_BYTES);
  for (const entry of entries) {
    offset = data.writeUInt32BE(entry.length, offset);
    data.set(entry, offset);
    offset += entry.length;
  }
  const batch = { partition, firstLsn, lastLsn: firstLsn + entries.length - 1, data };
  data.writeUInt32BE(checksumOf(batch));
  return batch;
}

/** @throws LogDamagedError, LogVersionError. */
export function verifyBatch(batch: Batch): void {
  const { partition, firstLsn, data } = batch;
  const name = `the batch at entry ${firstLsn} of partition ${partition}`;
  if (data.length <= CRC_BYTES || data.readUInt32BE() !== checksumOf(batch))
    throw new LogDamagedError(`${name} fails its checksum`);
  const format = data.readUInt8(CRC_BYTES);
  if (format !== FORMAT) throw new LogVersionError(name, format, FORMAT);
}

/** The entries `from` to `to` that the batches hold without a gap, up to about `bytesMax`. */
export function entriesOf(batches: Iterable<Batch>, from: Lsn, to: Lsn, bytesMax: number): Uint8Array[] {
  const entries: Uint8Array[] = [];
  let bytes = 0;
  for (const { firstLsn, lastLsn, data } of batches) {
    if (firstLsn > from + entries.length) break;
    let end = CRC_BYTES + 1;
    for (let lsn = firstLsn; lsn <= lastLsn; lsn++) {
      const start = end + LENGTH_BYTES;
      end = start + data.readUInt32BE(end);
      if (lsn < from) continue;
      entries.push(data.subarray(start, end));
      bytes += end - start;
      if (lsn === to || bytes >= bytesMax) return entries;
    }
  }
  return entries;
}

function checksumOf({ partition, firstLsn, lastLsn, data }: Batch): number {
  return crc32(data.subarray(CRC_BYTES), crc32(`${partition} ${firstLsn} ${lastLsn}`));
}
