import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { placeOf, SpreadMap } from './spread-map.ts';

const COUNT = 100_000;

describe('a map that grows without a pause', () => {
  test('behaves like a Map, with few entries or many', async () => {
    await fc.assert(
      fc.property(fc.array(fc.tuple(fc.string(), fc.nat(9))), fc.boolean(), (entries, isLarge) => {
        const map = new Map<string, number>();
        const spread = new SpreadMap<number>();
        const first = isLarge ? Array.from({ length: 17_000 }, (_, i) => [`#${i}`, i] as const) : [];
        for (const [key, value] of [...first, ...entries]) {
          map.set(key, value);
          spread.set(key, value);
        }
        expect(spread.size).toBe(map.size);
        for (const [key] of entries) expect([spread.get(key), spread.has(key)]).toEqual([map.get(key), true]);
        expect(spread.has('?')).toBe(map.has('?'));
        const sum = (values: Iterable<number>) => [...values].reduce((a, b) => a + b, 0);
        expect(sum(spread.values())).toBe(sum(map.values()));
      }),
      { numRuns: 30 },
    );
  });

  const kinds: Record<string, (i: number) => string> = {
    numbers: (i) => String(i),
    'texts that begin alike': (i) => `"a name of a group ${i}"`,
    'texts that end alike': (i) => `${i} is the number of the group`,
    'encoded numbers': (i) =>
      Buffer.from(new Float64Array([i]).buffer)
        .reverse()
        .toString('latin1'),
  };
  test.each(Object.entries(kinds))('spreads %s evenly over its parts', (_, keyOf) => {
    const sizes = new Array<number>(64).fill(0);
    for (let i = 0; i < COUNT; i++) {
      const place = placeOf(keyOf(i));
      sizes[place] = (sizes[place] ?? 0) + 1;
    }
    expect(Math.max(...sizes)).toBeLessThan((2 * COUNT) / sizes.length);
  });
});
