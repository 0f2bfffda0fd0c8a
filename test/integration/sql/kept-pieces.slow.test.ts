import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { finish } from '../../../src/base/index.ts';
import type { Value } from '../../../src/scan/index.ts';
import { findFunction } from '../../../src/sql/functions/function-table.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

const WHOLES = 100;
const LENGTH = 100_000;

/** A freshly parsed text that shares no memory with another, as the text of an item is. */
const wholeOf = (i: number): string =>
  JSON.parse(
    `"${i} bicycle by the lake, ${'and a long way round; '.repeat(LENGTH / 22)}, home by bicycle ${i}"`,
  );

test.each<[string, ...Value[]]>([
  ['LEFT', 20],
  ['RIGHT', 20],
  ['SUBSTRING', 3, 20],
  ['SUBSTRINGBEFORE', ', and'],
  ['SUBSTRINGAFTER', ', home'],
  ['LASTSUBSTRINGAFTER', '; '],
  ['LASTSUBSTRINGBEFORE', ' lake'],
  ['STRINGSPLIT', ','],
  ['RTRIM', '0123456789 ,;abcdeghilmnortuwy'],
  ['REGEXEXTRACT', '[0-9]+ bicycle by the'],
  ['REGEXEXTRACTALL', 'home by [a-z]+'],
])('a substring from %s does not retain the whole text', (name, ...operands) => {
  const found = findFunction(name);
  if (found?.volatility !== 'immutable') throw new TypeError(name);
  const steps = found.long?.().steps;
  const evaluate = found.bind();
  const kept: Value[] = [];
  const cut = (i: number) => {
    const value =
      i % 2 === 0 || steps === undefined
        ? evaluate(wholeOf(i), ...operands)
        : finish(steps(wholeOf(i), ...operands));
    kept.push(Array.isArray(value) ? value[0] : value);
  };
  cut(0);
  collectGarbage();
  const before = process.memoryUsage().heapUsed;
  for (let i = 1; i <= WHOLES; i++) cut(i);
  // The function may cache its last argument.
  collectGarbage();
  const grown = process.memoryUsage().heapUsed - before;
  expect(kept.every((each) => typeof each === 'string' && each.length > 12 && each.length < 100)).toBe(true);
  expect(grown, 'bytes').toBeLessThan((WHOLES * LENGTH) / 10);
});

test('STRINGSPLIT of a long text equals String.split', () => {
  const split = findFunction('STRINGSPLIT');
  if (split?.volatility !== 'immutable') throw new TypeError('STRINGSPLIT');
  const texts = [
    'a-- b'.repeat(2_000),
    `${'-'.repeat(5_001)}река--`,
    `${'x'.repeat(3_000)}--y--${'z--'.repeat(900)}`,
  ];
  for (const text of texts) expect(split.bind()(text, '--')).toEqual(text.split('--'));
});
