import { expect, test } from 'vitest';
import { SeriesIntervals } from './series-intervals.ts';

function exportsOf(isDelta, totals) {
  const intervals = new SeriesIntervals(isDelta, 0);
  return totals.map((total, at) => Object.values(intervals.next('s', total, at + 1)));
}

test('a cumulative sum that begins again gets a new start time', () => {
  expect(exportsOf(false, [5, 8, 2, 3]).join(' ')).toBe('0,5 0,8 2,2 2,3');
});

test('a delta is the increase since the last export', () => {
  expect(exportsOf(true, [5, 8, 2, 3]).join(' ')).toBe('0,5 1,3 2,2 3,1');
  const totals = [1, 4].map((count) => ({ counts: [count, 2], sum: 10 * count }));
  expect(exportsOf(true, totals)[1]).toEqual([1, { counts: [3, 0], sum: 30 }]);
});
