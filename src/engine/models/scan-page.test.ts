import { expect, test } from 'vitest';
import { ScanPage } from './scan-page.ts';

test.each([
  [false, [3, 1], undefined],
  [true, [2], 'b'],
])('a full page searches for a next item unless it skips that: %s', async (skipsLookAhead, sizes, last) => {
  const page = new ScanPage(
    { itemCountMax: 2, skipsLookAhead },
    { isOverdue: () => false, turn: async () => {} },
  );
  const [items, asked] = [['a', 'b'], []];
  async function* batches() {
    for (;;) {
      asked.push(page.batchSize);
      if (items.length === 0) return;
      yield items.splice(0, page.batchSize);
    }
  }
  expect(await page.fill(batches(), (item) => page.offer(Buffer.from(item)))).toBe(last);
  expect(asked).toEqual(sizes);
});
