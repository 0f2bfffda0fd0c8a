/**
 * A *batch* is consecutive log entries of one partition, stored as one value in PostgreSQL or etcd. Old
 * batches may move into an object (a *pack*), and leave a reference in their place.
 *
 * Layout: crc u32 | format u8 | body. The CRC also covers the partition and the LSNs. The body is
 *
 *   format 1   (length u32 | entry)*
 *   format 2   size u32 | crc u32 | key of the object that holds the batches of these LSNs
 *   format 3   a body of format 1, encrypted
 */

import { crc32 } from 'node:zlib';
import { assert } from '../../base/index.ts';
import type { Cipher } from '../encryption/keyring.ts';
import type { Batch } from '../log.ts';
import { LogDamagedError, LogVersionError, type Lsn, type PartitionNumber } from '../log.ts';
import { lacksStore } from '../objects/object-rows.ts';

const FORMAT = 1;
const CRC_BYTES = 4;
const LENGTH_BYTES = 4;
export const PACK_FORMAT = 2;
const SEALED_FORMAT = 3;
export const FORMAT_OFFSET = CRC_BYTES;
const SIZE_OFFSET = FORMAT_OFFSET + 1;
const PACK_CRC_OFFSET = SIZE_OFFSET + LENGTH_BYTES;
export const KEY_OFFSET = PACK_CRC_OFFSET + CRC_BYTES;

/** Where a pack is, and what it must be; see objects/packs.ts. */
export interface PackReference {
  readonly key: string;
  readonly sizeBytes: number;
  readonly checksum: number;
}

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

export function encodePackReference(lsns: Omit<Batch, 'data'>, reference: PackReference): Batch {
  const data = Buffer.concat([Buffer.alloc(KEY_OFFSET), Buffer.from(reference.key)]);
  data.writeUInt8(PACK_FORMAT, FORMAT_OFFSET);
  data.writeUInt32BE(reference.sizeBytes, SIZE_OFFSET);
  data.writeUInt32BE(reference.checksum, PACK_CRC_OFFSET);
  data.writeUInt32BE(checksumOf({ ...lsns, data }));
  return { ...lsns, data };
}

/** Undefined for a batch with entries, and for a damaged one. */
export function packReferenceOf(batch: Batch): PackReference | undefined {
  const { data } = batch;
  if (data[FORMAT_OFFSET] !== PACK_FORMAT || data.readUInt32BE() !== checksumOf(batch)) return undefined;
  return {
    key: data.toString('utf8', KEY_OFFSET),
    sizeBytes: data.readUInt32BE(SIZE_OFFSET),
    checksum: data.readUInt32BE(PACK_CRC_OFFSET),
  };
}

export function sealBatch(batch: Batch, cipher: Cipher): Batch {
  return withBody(batch, SEALED_FORMAT, cipher.seal(batch.data.subarray(FORMAT_OFFSET + 1), placeOf(batch)));
}

/** Returns a plain or damaged batch as it is. @throws MissingKeyError, LogDamagedError if it is forged. */
export function openBatch(batch: Batch, cipher: Cipher): Batch {
  const { partition, firstLsn, data } = batch;
  if (!isSealed(batch)) return batch;
  const body = cipher.open(data.subarray(FORMAT_OFFSET + 1), placeOf(batch));
  if (body !== undefined) return withBody(batch, FORMAT, body);
  throw new LogDamagedError(`the batch at entry ${firstLsn} of partition ${partition} has been altered`);
}

/** Whether the batch is encrypted, and passes its checksum. */
export function isSealed(batch: Batch): boolean {
  return batch.data[FORMAT_OFFSET] === SEALED_FORMAT && batch.data.readUInt32BE() === checksumOf(batch);
}

function withBody(lsns: Batch, format: number, body: Buffer): Batch {
  const data = Buffer.allocUnsafeSlow(FORMAT_OFFSET + 1 + body.length);
  body.copy(data, data.writeUInt8(format, FORMAT_OFFSET));
  const batch = { ...lsns, data };
  data.writeUInt32BE(checksumOf(batch));
  return batch;
}

/** @throws LogDamagedError, LogVersionError, and ObjectOutageError for a reference to a pack. */
export function verifyBatch(batch: Batch): void {
  const { partition, firstLsn, data } = batch;
  const name = `the batch at entry ${firstLsn} of partition ${partition}`;
  if (data.length <= CRC_BYTES || data.readUInt32BE() !== checksumOf(batch))
    throw new LogDamagedError(`${name} fails its checksum`);
  const format = data.readUInt8(CRC_BYTES);
  if (format === PACK_FORMAT) throw lacksStore();
  if (format !== FORMAT) throw new LogVersionError(name, format, SEALED_FORMAT);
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

function placeOf({ partition, firstLsn, lastLsn }: Batch): string {
  return `${partition} ${firstLsn} ${lastLsn}`;
}

function checksumOf(batch: Batch): number {
  return crc32(batch.data.subarray(CRC_BYTES), crc32(placeOf(batch)));
}
