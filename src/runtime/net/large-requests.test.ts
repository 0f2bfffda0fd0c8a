import { expect, onTestFinished, test, vi } from 'vitest';
import { processMemory } from '../../base/index.ts';
import { LargeRequests } from './large-requests.ts';

test('beyond the cap only small requests and the oldest large one are read, and each gets its turn', () => {
  const [pool, resumed] = [new LargeRequests(() => 1e6), []];
  const [a, b, c, small] = [...'abcs'].map((name) => pool.open(() => resumed.push(name)));
  expect([a.add(1e5), b.add(8e5), c.add(8e5), b.add(1), small.add(100), a.add(5e6)]).toEqual([
    true,
    true,
    false,
    false,
    true,
    true,
  ]);
  a.end();
  expect(resumed).toEqual(['b']);
  b.end();
  expect(resumed).toEqual(['b', 'c']);
  expect(a.add(1e5)).toBe(true);
  for (const intake of [a, c]) intake.end();
});

/** `first` fills the pool, and the second request waits. */
function fullPool() {
  vi.useFakeTimers();
  onTestFinished(() => {
    vi.useRealTimers();
    processMemory.isUnderPressure = false;
  });
  const [pool, resume] = [new LargeRequests(() => 1e6), vi.fn()];
  const [first, second] = [pool.open(() => undefined), pool.open(resume)];
  expect([first.add(2e6), second.add(2e6)]).toEqual([true, false]);
  return { pool, first, second, resume };
}

test('a request that has timed out counts until its work ends', async () => {
  const { pool, first, resume } = fullPool();
  pool.outlastReply(new Promise((_, reject) => setTimeout(reject, 2_000, new Error('late'))));
  first.end();
  await vi.advanceTimersByTimeAsync(1_000);
  expect([first.add(100), resume.mock.calls.length]).toEqual([true, 0]);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(resume).toHaveBeenCalledOnce();
});

test('the request of a lost client counts until it has its answer, unless it was not read', () => {
  const { pool, first, second, resume } = fullPool();
  first.lose();
  expect(resume).not.toHaveBeenCalled();
  second.lose();
  first.end();
  expect(pool.open(resume).add(2e6)).toBe(true);
});

test.each([
  [false, 5_000],
  [true, 30_000],
])('an unanswered request lapses; under pressure: %s', (isUnderPressure, ms) => {
  const { resume } = fullPool();
  processMemory.isUnderPressure = isUnderPressure;
  vi.advanceTimersByTime(ms - 1);
  expect(resume).not.toHaveBeenCalled();
  vi.advanceTimersByTime(1);
  expect(resume).toHaveBeenCalledOnce();
});
