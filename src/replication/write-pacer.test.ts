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

test('the writes of one request share the longest wait', () => {
  let nowMs = 0;
  const waits: number[] = [];
  const after = (ms: number) => {
    waits.push(ms);
    return () => undefined;
  };
  const pacer = new WritePacer({ monotonicMs: () => nowMs, after }, 500);
  pacer.confirmed(1, 7, { count: 1, lagMs: 5_000, backlog: 100 });
  for (nowMs of [0, 300]) expect(pacer.admit(1, 0)).toBeInstanceOf(Promise);
  nowMs = 500;
  expect(pacer.admit(1, 0)).toBeUndefined();
  expect(waits).toEqual([500, 200]);
});
