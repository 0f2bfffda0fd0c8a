import { expect, test } from 'vitest';
import { VersionVector } from '../../causality/index.ts';
import { DiskOutdatedError, lossOf, SentWatermarks } from './sent-watermarks.ts';

const has = (n: number) =>
  new VersionVector([
    [1, n],
    [2, 99],
  ]);

test('a peer that has more of our writes than we had or sent proves our disk outdated', () => {
  const told = new SentWatermarks(1);
  told.open(7, has(3));
  expect(told.problem(7, 2, has(3))).toBeUndefined();
  expect(told.problem(7, 2, has(4))).toBeInstanceOf(DiskOutdatedError);
  told.note(7, 5);
  told.note(7, 4);
  expect(told.problem(7, 2, has(5))).toBeUndefined();
  expect(told.problem(7, 2, has(6))?.message).toMatch(/sent 5 .* partition 7, .* origin 2 has 6/);
});

test('a partition that is not open is not checked', () => {
  expect(new SentWatermarks(1).problem(7, 2, has(4))).toBeUndefined();
});

test('a region that lacks writes which a peer knows it had has an outdated disk', () => {
  const known = new VersionVector([
    [1, 2],
    [3, 4],
  ]);
  const applied = known.clone();
  expect(lossOf({ partition: 7, peer: 2, known, applied })).toBeUndefined();
  applied.advance(2, 9);
  expect(lossOf({ partition: 7, peer: 2, known, applied })).toBeUndefined();
  const problem = lossOf({ partition: 7, peer: 2, known, applied: has(99) });
  expect(problem).toBeInstanceOf(DiskOutdatedError);
  expect(problem?.message).toMatch(/an earlier time: .* \(1:99 2:99\) of partition 7, .* \(1:2 3:4\)/);
});
