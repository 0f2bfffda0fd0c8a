import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { createFileBlobStore } from '../log/index.ts';
import { createNodeDisk } from '../runtime/index.ts';
import { readCatalog, writeCatalog } from './backup-catalog.ts';

test.each([
  ['larger', ['a', 'b'.repeat(500), 'c'.repeat(5000)]],
  ['smaller', ['a'.repeat(5000), 'b'.repeat(500), 'c']],
])('a restore reads an intact catalog while the backup replaces it with %s ones', async (_, ids) => {
  const path = await mkdtemp(`${tmpdir()}/orrery-catalog-`);
  onTestFinished(() => rm(path, { recursive: true }));
  const blobs = createFileBlobStore(createNodeDisk(), path);
  const pending = [...ids];
  const commitNext = async () => {
    const id = pending.shift();
    if (id !== undefined) await writeCatalog(blobs, { format: 3, id, chains: [] });
  };
  await commitNext();
  const thenCommit = async (call) => {
    const result = await call;
    await commitNext();
    return result;
  };
  const { id } = await readCatalog({
    ...blobs,
    size: (name) => thenCommit(blobs.size(name)),
    read: (...range) => thenCommit(blobs.read(...range)),
  });
  expect(ids).toContain(id);
});
