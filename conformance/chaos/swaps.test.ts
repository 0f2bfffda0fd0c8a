import { expect, test } from 'vitest';
import { judgeSwaps, type Swap } from './swaps.ts';

function swap(expected: string, value: string, startMs: number, more: Partial<Swap> = {}): Swap {
  return {
    key: 'x',
    expected,
    value,
    startMs,
    endMs: startMs + 1,
    answer: 'done',
    hasHappened: true,
    ...more,
  };
}

const FIRST = swap('', '1', 0);
const REFUSED = { answer: 'mismatch', hasHappened: false } as const;

test.each([
  ['a swap of what was gone', [swap('1', '2', 2), swap('1', '3', 4)], ['x']],
  ['the same, known only from the end', [swap('1', '2', 2), swap('1', '3', 4, { answer: 'other' })], ['x']],
  ['a refusal without a reason', [swap('1', '2', 2, REFUSED)], ['x']],
  ['a refusal with one', [swap('1', '2', 2), swap('1', '3', 4, REFUSED)], []],
  ['a refusal of what was repeated', [swap('1', '2', 2, { answer: 'mismatch' }), swap('2', '3', 4)], []],
])('%s', (_, swaps, violations) => {
  expect(judgeSwaps([FIRST, ...swaps], [])).toEqual({ violations, operations: 1 + swaps.length, unknown: 0 });
});

test('a search that is given up makes all operations of its register unknown', () => {
  // Writes that overlap, lead back to where they began, and cannot end where the last one has to.
  const circles = ['2', '3', '4'].flatMap((value) => [swap('1', value, 2), swap(value, '1', 2)]);
  const swaps = [FIRST, ...circles, swap('5', '6', 4), swap('', '4', 0, { key: 'y' })];
  expect(judgeSwaps(swaps, [], 0)).toEqual({ violations: [], operations: 9, unknown: 8 });
  expect(judgeSwaps(swaps, [])).toEqual({ violations: ['x'], operations: 9, unknown: 0 });
});
