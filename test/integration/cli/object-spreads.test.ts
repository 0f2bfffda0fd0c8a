import { expect, test } from 'vitest';

const ROOT = new URL('../../../', import.meta.url);
const { withoutClonedObjects } = await import(new URL('scripts/object-spreads.js', ROOT).href);

test('the bundle changes only object literals that begin with a spread and go on', () => {
  const kept = `const { ...rest } = a, list = [...a, 1], only = { ...a }, late = { b, ...a }, text = '{ ...a, b } é';`;
  expect(withoutClonedObjects(`${kept} f({ ...a, b: { ...{ ...c, d }, ...e } });`)).toBe(
    `${kept} f({ ...null, ...a, b: { ...null, ...{ ...null, ...c, d }, ...e } });`,
  );
});
