import * as fc from 'fast-check';
import { RE2JS, RE2JSException } from 're2js';
import { expect, test } from 'vitest';
import { estimatedSize, workOfAllClasses } from './pattern-size.ts';
import { parsePattern } from './pattern-tree.ts';

const sizeOf = (source) => estimatedSize(parsePattern(source, '').root);
const workOfClasses = (source, modifiers) => workOfAllClasses(parsePattern(source, modifiers).root);

const atom = fc.constantFrom(
  'a',
  'xyz',
  '.',
  '\\d',
  '\\.',
  '\\x{41}',
  '\\p{L}',
  '[a-c]',
  '[^]x]',
  '[\\]{9}]',
  '[[:alpha:]{5}]',
  '\\{7}',
);
const pattern = fc.letrec<{ part: string }>((tie) => ({
  part: fc.oneof(
    { depthSize: 'small' },
    atom,
    fc
      .tuple(tie('part'), fc.constantFrom('*', '+?', '?', '{3}', '{0,7}', '{2,}'))
      .map(([a, times]) => `(${a})${times}`),
    fc.array(tie('part'), { minLength: 1, maxLength: 4 }).map((parts) => parts.join('')),
    // The compiler keeps only one of several equal alternatives.
    fc
      .array(tie('part'), { minLength: 2, maxLength: 3 })
      .map((parts) => `(?:${parts.map((part, place) => `${place}${part}`).join('|')})`),
  ),
})).part;

test('the estimated size is within a constant factor of the compiled size', async () => {
  let largest = 0;
  await fc.assert(
    fc.property(pattern, (source) => {
      let size: number;
      try {
        size = RE2JS.compile(source).programSize();
      } catch (error) {
        if (error instanceof RE2JSException) return;
        throw error;
      }
      largest = Math.max(largest, size);
      expect(sizeOf(source)).toBeGreaterThan(size / 8 - 4);
      expect(sizeOf(source)).toBeLessThan(size * 8 + 4);
    }),
    { numRuns: 500 },
  );
  expect(largest).toBeGreaterThan(100);
});

test('the size of huge repeats is estimated without compiling them', () => {
  expect(sizeOf('.{1000}'.repeat(500))).toBe(500_000);
  expect(sizeOf('((a{10}){10}){10}')).toBeGreaterThan(1_000);
  expect(sizeOf('a{2,}b')).toBe(4);
});

test('ranges cost only in brackets, and only when case is ignored', () => {
  expect(workOfClasses('[\\x{100}-\\x{1100}]a-中', 'i')).toBe(0x1000);
  expect(workOfClasses('[\\x{100}-\\x{1100}]', '')).toBe(0);
  expect(workOfClasses('[\\x00-\\x{10ffff}]', 'i')).toBe(0);
});
