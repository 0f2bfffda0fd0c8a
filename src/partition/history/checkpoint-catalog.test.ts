import { expect, test } from 'vitest';
import { CheckpointCatalog } from './checkpoint-catalog.ts';

test('a half-written checkpoint that cannot be deleted stops no load, and is deleted later', async () => {
  const names = new Set(['2-5-a.writing', '3-5-b.writing']);
  let isLocked = true;
  let attempts = 0;
  const blobs = {
    list: async () => [...names],
    async remove(name) {
      attempts++;
      if (isLocked) throw new Error('lock timeout');
      names.delete(name);
    },
  };
  const catalog = new CheckpointCatalog(blobs, () => undefined);
  await catalog.load();
  await catalog.sweep();
  expect([names.size, attempts, catalog.hasLeftovers]).toEqual([2, 3, true]);
  isLocked = false;
  await catalog.sweep();
  expect([names.size, catalog.hasLeftovers]).toEqual([0, false]);
});
