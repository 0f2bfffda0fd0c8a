import { parseAst } from 'rolldown/parseAst';
import { expect, test } from 'vitest';
import { withFastSpreads } from '../../../scripts/fast-spreads.js';

const rewritten = (code: string) => withFastSpreads(code, parseAst(code));

test('the bundle gives an empty first spread to each literal that extends a copy', () => {
  expect(rewritten("f('é😀', {...a, b: {...c, ...d}})")).toBe(
    "f('é😀', { ...null,...a, b: { ...null,...c, ...d}})",
  );
});

test('plain copies, patterns and text stay as they are', () => {
  const code = "const {a, ...rest} = {...b}; f({c, ...d}, [...e, 1], '{...f, g}', `{...h, i}`, /{...j, k}/);";
  expect(rewritten(code)).toBe(code);
});
