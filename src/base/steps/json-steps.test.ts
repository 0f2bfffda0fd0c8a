import { expect, test } from 'vitest';
import { endOfValue } from '../json-text.ts';
import { finish } from '../work-budget.ts';
import { parseSteps, skimAhead, stringifySteps } from './json-steps.ts';

const list = Array.from({ length: 2_000 }, (_, n) => [n, { 'é"]': [n, {}] }, '\\', null][n % 4]);
const wide = Object.fromEntries(list.map((member, n) => [n === 7 ? '__proto__' : `n${n}`, member]));
const value = { first: [list, list, [], 1, wide], text: '}'.repeat(200_000), wide, last: { list } };

test.each([0, 2])('parses a text with an indent of %i in many steps', (indent) => {
  const text = Buffer.from(JSON.stringify(value, null, indent).replace('[]', `[${' '.repeat(20_000)}]`));
  expect(JSON.stringify(finish(parseSteps(text)))).toBe(JSON.stringify(value));
  expect([...parseSteps(text)].length).toBeGreaterThan(8);
  const some = finish(parseSteps(text, { wanted: new Set(['wide']) }));
  expect([some.first, some.wide]).toEqual([undefined, wide]);
});

test('writes the text of `JSON.stringify` in many steps', () => {
  expect(String(finish(stringifySteps(value)))).toBe(JSON.stringify(value));
  expect([...stringifySteps(value)].length).toBeGreaterThan(8);
});

test('after a skim, the end of a large value is found without a scan', () => {
  const text = Buffer.from(JSON.stringify({ a: Array(100_000).fill('x'.repeat(20)) }));
  expect([...skimAhead(text)].length).toBeGreaterThan(100);
  expect(endOfValue(text.fill(']', 6), 5)).toBe(text.length - 1);
});
