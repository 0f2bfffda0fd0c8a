import { expect, test } from 'vitest';
import { comparedVectors } from './compared-vectors.ts';

test.each([
  ['flat', 50_000, {}, 50_000, 4],
  ['quantizedFlat', 50_000, {}, 50_000, 1],
  ['quantizedFlat', 999, {}, 999, 4],
  ['diskANN', 999, {}, 999, 4],
  ['diskANN', 50_000, {}, 2500, 1],
  ['diskANN', 50_000, { members: new Set([1, 2, 3]) }, 3, 1],
  ['diskANN', 50_000, { isCertain: true }, 50_000, 4],
])('a search of a %s index of %i vectors with %o', (indexType, indexed, more, count, bytesPerDimension) => {
  const embedding = { dimensions: 256, dataType: 'float32', distanceFunction: 'cosine', indexType };
  expect(comparedVectors(embedding, indexed, { beam: 100, ...more })).toEqual({
    count,
    bytes: count * (16 + 256 * bytesPerDimension),
  });
});
