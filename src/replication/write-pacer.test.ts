import { expect, test } from 'vitest';
import { WritePacer } from './write-pacer.ts';

test('a lagging region that confirms only other partitions keeps slowing this one, for up to 10 s', () => {
  let nowMs = 0;
  const pacer = new WritePacer({ monotonicMs: () => nowMs, after: () => () => undefined }, 500);
  const late = { count: 1, lagMs: 5_000, backlog: 100 };
  pacer.confirmed(1, 7, late);
  nowMs = 9_000;
  pacer.confirmed(2, 7, late);
  expect(pacer.admit(1)).toBeInstanceOf(Promise);
  nowMs = 10_500;
  pacer.confirmed(2, 7, late);
  expect(pacer.admit(1)).toBeUndefined();
  expect(pacer.admit(2)).toBeUndefined();
  expect(pacer.admit(2)).toBeInstanceOf(Promise);
  nowMs = 13_000;
  expect(pacer.admit(2), 'the region is silent').toBeUndefined();
});
