import { expect, test } from 'vitest';
import { type Origin, VersionVector } from '../../causality/index.ts';
import { leftOf } from './lost-writes.ts';

const at = (...counts: number[]) =>
  new VersionVector(counts.map((n, place): [Origin, number] => [place + 1, n]));

test('a write survives if any region has it', () => {
  const left = leftOf(at(9, 9, 9), { writers: [2], vectors: [at(9, 4, 9), at(2, 6, 3)] });
  expect(String(left)).toBe(String(at(9, 6, 9)));
});

test('a write that no region has is lost', () => {
  expect(String(leftOf(at(1, 5), { writers: [2], vectors: [at(1), at()] }))).toBe(String(at(1)));
});

test('a region that has not reported is assumed to have every write', () => {
  const writes = at(5, 5);
  expect(leftOf(writes, { writers: [1], vectors: [at(1), undefined] })).toBe(writes);
});

test('no write of an origin that is still active counts as lost', () => {
  const writes = at(5, 5);
  expect(leftOf(writes, { writers: [2], vectors: [at(0, 7)] })).toBe(writes);
  expect(leftOf(writes, { writers: [], vectors: [at()] })).toBe(writes);
});
