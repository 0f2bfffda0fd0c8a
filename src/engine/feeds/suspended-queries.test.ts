import { expect, test } from 'vitest';
import { SuspendedQueries } from './suspended-queries.ts';

function open() {
  const timers = new Set<{ atMs: number; ring: () => void }>();
  const abandoned: string[] = [];
  let nowMs = 0;
  const queries = new SuspendedQueries({
    monotonicMs: () => nowMs,
    after(ms, ring) {
      const timer = { atMs: nowMs + ms, ring };
      timers.add(timer);
      return () => void timers.delete(timer);
    },
  });
  const keep = (key: string) => queries.keep(key, { abandon: async () => void abandoned.push(key) });
  const pass = (ms: number) => {
    nowMs += ms;
    for (const { atMs, ring } of timers) if (atMs <= nowMs) ring();
  };
  return { queries, abandoned, keep, pass };
}

test('a query that nobody resumes is abandoned after two minutes', () => {
  const { queries, abandoned, keep, pass } = open();
  keep('a');
  keep('b');
  pass(119_000);
  expect(queries.take('a')).toBeDefined();
  pass(1_000);
  expect([abandoned, queries.take('b')]).toEqual([['b'], undefined]);
});

test('without room, a new query gets 429 unless another has waited for long', () => {
  const { abandoned, keep, pass } = open();
  for (let n = 0; n < 256; n++) keep(`${n}`);
  expect(() => keep('refused')).toThrow('Try again later');
  pass(15_000);
  keep('admitted');
  expect(abandoned).toEqual(['refused', '0']);
});
