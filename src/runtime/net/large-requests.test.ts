import { expect, test } from 'vitest';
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
