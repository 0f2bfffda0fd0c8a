import { expect, test } from 'vitest';
import { VersionVector } from '../../causality/index.ts';
import type { Entry } from '../codec/entry.ts';
import { CollectionHorizon, encodeHorizon, ViewsForgetfulError } from './horizon.ts';

const at = (...entries: [number, number][]): VersionVector => new VersionVector(entries);
const horizon = (vector: VersionVector, ...origins: number[]) => ({ vector, origins });

function entry(n: number, context: VersionVector): Entry {
  const operation = { kind: 'delete', dot: { origin: 3, n }, context, time: 0, incarnations: [1] } as const;
  return { changes: [{ itemKey: 'k', operation }] };
}

test('before any collection, the horizon admits every entry and knows no peer', () => {
  const fresh = new CollectionHorizon(undefined);
  fresh.admit([entry(1, at())], 1);
  expect(fresh.isWithin(at())).toBe(true);
  expect(fresh.knownOf(3)).toBeUndefined();
  expect(fresh.unfed).toBeUndefined();
});

test('an entry whose causal context does not cover the horizon is refused', () => {
  const forgetful = new CollectionHorizon(undefined);
  forgetful.reach(horizon(at([1, 2], [2, 3]), 1, 2, 3));
  forgetful.admit([entry(1, at([1, 2], [2, 3], [3, 1])), entry(2, at([1, 9], [2, 3], [3, 2]))], 7);
  const admit = () => forgetful.admit([entry(1, at([1, 2], [2, 3])), entry(2, at([1, 2], [2, 2]))], 7);
  expect(admit).toThrow(ViewsForgetfulError);
  expect(admit).toThrow(/write 3.2 needs merge state .* is \(1:2 2:2\), .* up to \(1:2 2:3\)/);
});

test('only the members at the time of a collection are known to hold its horizon', () => {
  const forgetful = new CollectionHorizon(undefined);
  forgetful.reach(horizon(at([1, 2]), 1, 2));
  expect(String(forgetful.knownOf(2))).toBe('1:2');
  expect(forgetful.knownOf(4)).toBeUndefined();
  forgetful.reach(horizon(at([1, 3]), 1, 4));
  expect(forgetful.knownOf(2)).toBeUndefined();
  expect(String(forgetful.knownOf(4))).toBe('1:3');
});

test('the horizon never moves back, even when rounds overlap or a new member lags', () => {
  const forgetful = new CollectionHorizon(undefined);
  const far = horizon(at([1, 5], [2, 5]), 1, 2);
  forgetful.reach(far);
  expect(forgetful.isWithin(at([1, 5], [2, 4]))).toBe(false);
  forgetful.reach(horizon(at([1, 4], [2, 5]), 1, 2));
  forgetful.reach(horizon(at([1, 9], [2, 4]), 1, 2, 4));
  expect(forgetful.unfed).toBe(far);
  expect(forgetful.isWithin(at([1, 5], [2, 5], [3, 1]))).toBe(true);
});

test('the horizon survives a round trip through the store', () => {
  const forgetful = new CollectionHorizon(undefined);
  const next = horizon(at([1, 5], [1023, 2 ** 40]), 1, 1023);
  forgetful.reach(next);
  forgetful.flushed(next);
  expect(forgetful.unfed).toBeUndefined();
  const loaded = new CollectionHorizon(encodeHorizon(next));
  expect(loaded.unfed).toBeUndefined();
  expect(String(loaded.knownOf(1023))).toBe(String(next.vector));
  expect(loaded.knownOf(2)).toBeUndefined();
  expect(loaded.isWithin(at([1, 4], [1023, 2 ** 40]))).toBe(false);
});

test('the vector that all members reported only grows, and survives a restart', () => {
  const fresh = new CollectionHorizon(undefined);
  expect(fresh.heardOf(1)).toBeUndefined();
  fresh.hear(horizon(at([1, 5]), 1, 2));
  // A region has joined that lacks everything.
  fresh.hear(horizon(at(), 1, 2, 3));
  const { heard } = fresh;
  const next = new CollectionHorizon(undefined, heard && encodeHorizon(heard));
  expect(String(next.heardOf(2))).toBe('1:5');
  expect(next.heardOf(3)).toBeUndefined();
  expect(next.knownOf(2), 'nothing was forgotten').toBeUndefined();
  next.hear(horizon(at([1, 6]), 1, 2, 3));
  expect(String(next.heardOf(3))).toBe('1:6');
});
