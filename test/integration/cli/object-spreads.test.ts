import { expect, test } from 'vitest';

const SCRIPT = new URL('../../../scripts/object-spreads.js', import.meta.url);
const { withoutClonedObjects } = await import(SCRIPT.href);

test('the bundle changes only object literals that begin with a spread and go on', () => {
  const kept = `const { ...rest } = a, list = [...a, 1], only = { ...a }, late = { b, ...a }, text = '{ ...a, b } é';`;
  expect(withoutClonedObjects(`${kept} f({ ...a, b: { ...{ ...c, d }, ...e } });`)).toBe(
    `${kept} f({ ...null, ...a, b: { ...null, ...{ ...null, ...c, d }, ...e } });`,
  );
});
