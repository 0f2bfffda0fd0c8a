import { expect, test } from 'vitest';
import { SHAPE_LENGTH_MAX } from './operation-report.ts';
import { SLOW_OPERATIONS_MAX, SlowLog } from './slow-log.ts';

const clock = { nowMs: () => 7 };
const REPORT = { database: 'd', container: 'c', operation: 'o', shape: '', charge: 1, suggestedIndexes: [] };

test('the threshold is 100 ms unless the settings name another', () => {
  expect([99.9, 100].map((ms) => new SlowLog(clock, undefined).isSlow(ms))).toEqual([false, true]);
  expect(new SlowLog(clock, { slowMs: 0 }).isSlow(0)).toBe(true);
});

test('the log keeps the newest operations, each of a bounded size', () => {
  const log = new SlowLog(clock, undefined);
  const long = 'x'.repeat(5000);
  for (let ms = 1; ms <= 600; ms++)
    log.add(ms, { ...REPORT, shape: long, suggestedIndexes: Array(9).fill(long) });
  const list = log.list();
  expect(list).toHaveLength(SLOW_OPERATIONS_MAX);
  expect([list[0].durationMs, list.at(-1).durationMs]).toEqual([600, 101]);
  const lengths = [list[0].shape, ...list[0].suggestedIndexes].map(({ length }) => length);
  expect(lengths).toEqual(Array(5).fill(SHAPE_LENGTH_MAX));
});
