import { expect, test } from 'vitest';
import { SimulatedDisk } from '../../../test/simulation/environment/simulated-disk.ts';
import { BLOCK_HEADER_BYTES, BlobWriter, createFileBlobStore, verifyBlocks } from '../../log/index.ts';
import { createNodeRuntime } from '../../runtime/index.ts';
import { copyBlob, PIECE_BYTES } from './copy-blob.ts';

test('an interrupted copy resumes after its last intact block', async () => {
  const blobs = createFileBlobStore(
    new SimulatedDisk({ random: () => 0.5 }).mount(createNodeRuntime()),
    'blobs',
  );
  const original = new BlobWriter(blobs, 'original');
  for (const fill of [1, 2, 3]) await original.appendBlock(Buffer.alloc(700_000, fill));
  const copy = { blobs, name: 'copy', sizeBytes: original.size, onProgress: () => undefined };
  const offsets: number[] = [];
  const read = (offset: number) => {
    offsets.push(offset);
    return blobs.read('original', offset, PIECE_BYTES);
  };
  const failing = (offset: number) => (offset === 0 ? read(0) : Promise.reject(new Error('crashed')));
  await expect(copyBlob({ ...copy, read: failing })).rejects.toThrow('crashed');
  expect(await copyBlob({ ...copy, read })).toBe(true);
  expect(offsets[1]).toBe(BLOCK_HEADER_BYTES + 700_000);
  expect(await verifyBlocks(blobs, 'copy', original.size)).toEqual({ intactBytes: original.size });
});
