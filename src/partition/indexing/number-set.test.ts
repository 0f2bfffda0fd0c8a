import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ORIGIN_MAX } from '../../causality/index.ts';
import { NumberSet } from './number-set.ts';

/** Near each other, far apart, and of several regions. */
const numbers = fc
  .tuple(fc.constantFrom(0, 32_760, 2 ** 31, 2 ** 42), fc.nat(15), fc.constantFrom(1, 2, ORIGIN_MAX))
  .map(([start, offset, origin]) => (start + offset) * (ORIGIN_MAX + 1) + origin);
const steps = fc.array(
  fc.oneof(
    fc.record({ kind: fc.constantFrom('add' as const, 'delete' as const), number: numbers }),
    fc.record({ kind: fc.constant('copy' as const), at: fc.nat(3) }),
    fc.record({ kind: fc.constant('take' as const), count: fc.nat(4) }),
  ),
  { maxLength: 60 },
);

test('a NumberSet and each of its copies behave like independent Sets', async () => {
  await fc.assert(
    fc.property(steps, (some) => {
      const copies: [NumberSet, Set<number>][] = [[new NumberSet(), new Set()]];
      const seen = new Set<number>();
      for (const step of some) {
        const [set, expected] = copies.at(-1) as [NumberSet, Set<number>];
        if (step.kind === 'copy') {
          const [other, same] = copies[step.at % copies.length] as [NumberSet, Set<number>];
          copies.push([other.copy(), new Set(same)]);
        } else if (step.kind === 'take') {
          const taken = set.take(step.count);
          expect(taken).toHaveLength(Math.min(step.count, expected.size));
          for (const number of taken) expect(expected.delete(number)).toBe(true);
        } else {
          seen.add(step.number);
          set[step.kind](step.number);
          expected[step.kind](step.number);
        }
      }
      for (const [set, expected] of copies) {
        expect([...seen].filter((number) => set.has(number))).toEqual(
          [...seen].filter((number) => expected.has(number)),
        );
        expect(set.isEmpty).toBe(expected.size === 0);
      }
    }),
  );
});
