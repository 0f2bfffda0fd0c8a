import { expect, test } from 'vitest';
import { wantedOrigins } from './relay.ts';

const usual = {
  home: 2,
  self: 1,
  members: [2, 3, 4],
  retired: [],
  reachable: new Set([2, 3, 4]),
  missed: [],
};

test('while all regions are reachable, each is asked only for its own writes', () => {
  expect(wantedOrigins(usual)).toEqual([2]);
});

test('the writes of an unreachable region are requested from the other regions', () => {
  expect(wantedOrigins({ ...usual, reachable: new Set([2, 3]) })).toEqual([2, 4]);
});

test('the writes of awaited and of retired origins are requested from the other regions', () => {
  expect(wantedOrigins({ ...usual, missed: [4], retired: [17, 9] })).toEqual([2, 4, 9, 17]);
});

test('a region never requests its own writes', () => {
  expect(wantedOrigins({ ...usual, members: [1, 2, 3], missed: [1], reachable: new Set([2, 3]) })).toEqual([
    2,
  ]);
});
