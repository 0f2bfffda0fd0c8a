import { expect, test } from 'vitest';
import { coverOf, geoKeysOf, sphereCap } from './geo-cells.ts';

const GRID = Array.from({ length: 61 * 61 }, (_, n) => [
  ((n % 61) - 30) / 10,
  (Math.floor(n / 61) - 30) / 10,
]);

test('the cells of a searched circle have all its points, and few others', () => {
  let [inside, covered] = [0, 0];
  for (const longitude of [-120, -33, 10, 77]) {
    const cells = coverOf([sphereCap([longitude, 0], Math.PI / 180)], 18);
    expect(cells.length).toBeLessThanOrEqual(18);
    for (const [x, y] of GRID) {
      const [key] = geoKeysOf([longitude + x, y], undefined);
      const isCovered = cells.some((cell) => key.startsWith(cell));
      if (isCovered) covered++;
      if (Math.hypot(x, y) >= 1) continue;
      inside++;
      expect(isCovered).toBe(true);
    }
  }
  expect(covered / inside).toBeLessThan(2);
});
