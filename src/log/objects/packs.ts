/**
 * A pack is an object with consecutive batches of one partition: (first LSN u48 | last LSN u48 | length u32 |
 * batch)*. One row takes their place in the database; see `PackReference`.
 */
import { crc32 } from 'node:zlib';
import { assert } from '../../base/index.ts';
import type { Batch, PartitionNumber } from '../log.ts';
import type { PackReference } from '../remote/batch.ts';
import type { ObjectStorage } from './object-storage.ts';
import { getRange, MissingObjectError } from './object-store.ts';

const LSN_BYTES = 6;
const HEADER_BYTES = 2 * LSN_BYTES + 4;

export function encodePack(batches: readonly Batch[]): Buffer {
  return Buffer.concat(
    batches.flatMap(({ firstLsn, lastLsn, data }, at) => {
      assert(at === 0 || batches[at - 1]?.lastLsn === firstLsn - 1, 'the batches of a pack have no gap');
      const header = Buffer.allocUnsafe(HEADER_BYTES);
      header.writeUIntBE(firstLsn, 0, LSN_BYTES);
      header.writeUIntBE(lastLsn, LSN_BYTES, LSN_BYTES);
      header.writeUInt32BE(data.length, 2 * LSN_BYTES);
      return [header, data];
    }),
  );
}

function decodePack(partition: PartitionNumber, bytes: Buffer): Batch[] {
  const batches: Batch[] = [];
  for (let start = 0; start < bytes.length;) {
    const stop = start + HEADER_BYTES + bytes.readUInt32BE(start + 2 * LSN_BYTES);
    batches.push({
      partition,
      firstLsn: bytes.readUIntBE(start, LSN_BYTES),
      lastLsn: bytes.readUIntBE(start + LSN_BYTES, LSN_BYTES),
      data: bytes.subarray(start + HEADER_BYTES, stop),
    });
    start = stop;
  }
  return batches;
}

/** @throws ObjectOutageError, also for wrong bytes: damage to a log would take its shard down for good. */
export function readPack(
  storage: ObjectStorage,
  partition: PartitionNumber,
  { key, sizeBytes, checksum }: PackReference,
): Promise<readonly Batch[]> {
  const { store, reader } = storage;
  const load = async () => {
    const bytes = await getRange(store, key, { start: 0, stop: sizeBytes });
    if (crc32(bytes) !== checksum) throw new MissingObjectError(`${store.url}/${key} fails its checksum`);
    return decodePack(partition, bytes);
  };
  // Decoding small batches about doubles their memory.
  return storage.use('read', () => reader.cached(key, 2 * sizeBytes, load));
}
