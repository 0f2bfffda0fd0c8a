import { expect, test } from 'vitest';
import manifest from '../../../package.json' with { type: 'json' };
import { excusedTooOften, reachedTooSeldom } from './reachability.ts';

test('every test run plays enough worlds to be held to what they must have met', () => {
  const [, seeds] = /--seeds (\d+) --scale brief/.exec(manifest.scripts['test:sim-seeds']) ?? [];
  const missing = reachedTooSeldom(new Map([['account multi', 1_000]]), {
    seeds: Number(seeds),
    scale: 'brief',
  });
  const names = missing.map(({ name }) => name);
  expect(names).toContain('fault isolate');
  expect(names).toContain('trap: a range is split while siblings exist');
  expect(names).not.toContain('account multi');
  // However rare: once at least.
  expect(names).toContain('ranges split without waiting for a region');
});

test('a run that leaves much unjudged is told so', () => {
  const totals = new Map([['regions removed unread', 100]]);
  expect(excusedTooOften(totals, 500)).toEqual(['regions removed unread']);
  expect(excusedTooOften(totals, 20_000)).toEqual([]);
});

test('one search in a thousand that is given up is one too many', () => {
  const name = 'compare-and-set histories given up';
  const among = (judged: number) =>
    excusedTooOften(new Map(Object.entries({ [name]: 1, 'compare-and-set histories judged': judged })), 500);
  expect([among(1_000), among(1_001)]).toEqual([[name], []]);
});
