import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { namesOfVersion } from '../account/index.ts';
import { createFileBlobStore } from '../log/index.ts';
import { createNodeDisk } from '../runtime/index.ts';
import { formatAfter, readCatalog, writeCatalog } from './backup-catalog.ts';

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

test('a backup keeps the format of the previous release until its account has cluster version 4', () => {
  const [previous, present] = [3, 4].map((version) => ({ features: namesOfVersion(version) }));
  expect(formatAfter({ format: 5 }, { start: previous, changes: [{}, { fields: {} }] })).toBe(5);
  expect(formatAfter({ format: 5 }, { start: present, changes: [] })).toBe(6);
  expect(formatAfter({ format: 5 }, { changes: [{ fields: present }, {}] })).toBe(6);
  expect(formatAfter({ format: 6 }, { changes: [] })).toBe(6);
});

test('a backup of an older format is written as format 5', async () => {
  const path = await mkdtemp(`${tmpdir()}/orrery-catalog-`);
  onTestFinished(() => rm(path, { recursive: true }));
  const blobs = createFileBlobStore(createNodeDisk(), path);
  await writeCatalog(blobs, { format: 3, id: 'a', chains: [] });
  expect((await readCatalog(blobs)).format).toBe(5);
});
