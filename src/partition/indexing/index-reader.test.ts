import { expect, test, vi } from 'vitest';
import { storeWorld } from '../../../test/kit/store-world.ts';
import { WeightedCache } from '../../base/index.ts';
import { PostingGatherer } from '../../index/index.ts';
import { writeRun } from '../flush/view-writes.ts';
import { IndexReader } from './index-reader.ts';
import { ALL_RANGE, ALL_TERM } from './index-runs.ts';

test('the cache counts all the memory that a small block keeps alive', async () => {
  const store = await storeWorld().open();
  const [batch, postings] = [store.batch(), new PostingGatherer()];
  postings.add(ALL_TERM, 1);
  const run = await writeRun({ number: 1, id: 1 }, postings, batch, async () => undefined);
  await batch.commit();
  const cache = new WeightedCache(1 << 20);
  const set = vi.spyOn(cache, 'set');
  expect(await new IndexReader(1, store, { runs: [run] }, cache).count(ALL_RANGE.from, ALL_RANGE.to)).toBe(1);
  expect(set.mock.lastCall[1].buffer.byteLength).toBeLessThan(cache.weight);
});
