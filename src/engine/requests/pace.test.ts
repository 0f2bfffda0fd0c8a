import { expect, test, vi } from 'vitest';
import { beginPace } from './pace.ts';

test('a page that is about to time out stops queueing for slices', async () => {
  let nowMs = 0;
  const [queued, hurried] = [vi.fn(async () => undefined), vi.fn(async () => undefined)];
  const scheduler = { begin: () => queued, beginBlocking: () => hurried };
  const pace = beginPace({ runtime: { monotonicMs: () => nowMs }, operationTimeoutMs: 1_000 }, scheduler);
  for (nowMs of [0, 700, 800]) await pace.turn();
  expect([queued.mock.calls.length, hurried.mock.calls.length]).toEqual([2, 1]);
  nowMs = 1_001;
  await expect(pace.turn()).rejects.toMatchObject({ code: 'RequestTimeout' });
});
