import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { runs } from '../../../test/kit/properties.ts';
import { OwnWrites } from './own-writes.ts';

test('ageAfter gives the age of the oldest unacknowledged write', () => {
  const own = new OwnWrites(5);
  own.note(6, 100, 1);
  own.note(7, 100.5, 1);
  own.note(9, 300, 1);
  expect(own.ageAfter(9, 1_000)).toBe(0);
  expect(own.ageAfter(8, 1_000)).toBe(700);
  // The seventh write shares a mark with the sixth, so it may seem older, but never younger.
  expect(own.ageAfter(6, 1_000)).toBe(900);
  expect(own.ageAfter(4, 1_000)).toBe(Number.POSITIVE_INFINITY);
  own.prune(7);
  expect(own.ageAfter(7, 1_000)).toBe(700);
});

test('each() lists how many writes became durable at each time', () => {
  const own = new OwnWrites(5);
  const told = (before: number, until = Number.POSITIVE_INFINITY) => {
    const told: [number, number][] = [];
    own.each(before, until, (atMs, count) => told.push([atMs, count]));
    return told;
  };
  own.note(8, 100, 1);
  own.note(9, 100.5, 1);
  own.note(20, 300, 1);
  // The first five writes have no recorded time.
  expect(told(0)).toEqual([
    [100, 4],
    [300, 11],
  ]);
  expect(told(7, 10)).toEqual([
    [100, 2],
    [300, 1],
  ]);
  expect(told(20)).toEqual([]);
  own.prune(9);
  // Only writes of other regions became durable.
  own.note(20, 400, 1);
  expect(told(0)).toEqual([[300, 11]]);
  own.prune(20);
  own.note(20, 500, 1);
  own.note(22, 600, 1);
  expect(told(0)).toEqual([[600, 2]]);
  expect(own.copy().ageAfter(20, 1_000)).toBe(400);
});

test('each() gives a part of a mark, and a split child, its share of the items', () => {
  const own = new OwnWrites(0);
  own.note(2, 100, 32);
  own.note(4, 100.5, 8);
  own.note(5, 300, 2);
  const itemsAfter = (writes: OwnWrites, before: number) => {
    const told: number[] = [];
    writes.each(before, 5, (_atMs, _count, items) => told.push(items));
    return told;
  };
  expect(itemsAfter(own, 0)).toEqual([40, 2]);
  expect(itemsAfter(own, 3)).toEqual([10, 2]);
  expect(itemsAfter(own.copy(), 0)).toEqual([20, 1]);
});

test('reported ages are never too low, and at most 4 percent too high, for any number of writes', async () => {
  // Many at once, a steady flow, and silence.
  const gap = fc.oneof(fc.nat(40), fc.constant(10), fc.nat(100_000));
  await fc.assert(
    fc.property(fc.array(gap, { minLength: 2_200, maxLength: 3_000 }), fc.nat(), (gapsMs, pick) => {
      const own = new OwnWrites(0);
      const atMs: number[] = [];
      let nowMs = 0;
      for (const gapMs of gapsMs) {
        nowMs += gapMs;
        atMs.push(nowMs);
        own.note(atMs.length, nowMs, 1);
      }
      const acknowledged = pick % atMs.length;
      const truth = nowMs - (atMs[acknowledged] ?? 0);
      const told = own.ageAfter(acknowledged, nowMs);
      expect(told).toBeGreaterThanOrEqual(truth);
      expect(told).toBeLessThanOrEqual(truth * 1.04 + 1);
    }),
    { numRuns: runs(30) },
  );
});

test('the reported lag of a peer that stays three seconds behind does not grow', () => {
  const own = new OwnWrites(0);
  for (let n = 1; n <= 60_000; n++) {
    own.note(n, n * 10, 1);
    own.prune(n - 300);
  }
  expect(own.ageAfter(60_000 - 300, 600_000)).toBeLessThan(4_000);
});
