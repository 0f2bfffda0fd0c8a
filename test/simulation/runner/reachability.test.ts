import { expect, test } from 'vitest';
import { PARTS } from '../../../scripts/test-plan.js';
import { describeChecks, excusedTooOften, reachedTooSeldom } from './reachability.ts';

test('the slow tier plays enough worlds to be held to what they must have met', () => {
  const [, seeds] = /--seeds (\d+) --scale brief/.exec(PARTS.seeds.argv.join(' ')) ?? [];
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

test.each([
  { seeds: 100, scale: 'full', common: 'fault isolate' },
  { seeds: 24, scale: 'brief', common: 'queries judged' },
])('$seeds $scale seeds must reach common paths, and report what they skip', ({ common, ...run }) => {
  const names = reachedTooSeldom(new Map(), run).map(({ name }) => name);
  expect(names).toContain(common);
  expect(names).not.toContain('ranges split without waiting for a region');
  expect(describeChecks(run)).toMatch(new RegExp(` ${names.length} of \\d+ floors checked.* need 200 seeds`));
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
