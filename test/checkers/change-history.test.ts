import { expect, test } from 'vitest';
import { checkChanges, checkVersions, type ShownChange, type ShownPage } from './change-history.ts';
import type { Version } from './session-history.ts';

const VERSIONS: Readonly<Record<string, Version>> = {
  first: { origin: 1, n: 1, context: new Map() },
  second: { origin: 1, n: 2, context: new Map([[1, 1]]) },
  other: { origin: 2, n: 1, context: new Map() },
};

const page = (...shown: readonly string[]) => ({
  changes: shown.map((version) => ({ key: 'k', version, text: `{${version}}` })),
});

/** How much is wrong with a reader who was shown these, when `k` ends as `final`. */
function problems(shown: readonly (string | ShownPage)[], final: string | undefined, written = 2): number {
  return checkChanges(
    shown.map((one) => (typeof one === 'string' ? page(one) : one)),
    {
      isLost: ({ version }) => version === 'lost',
      versionOf: (name) => VERSIONS[name],
      isMerged: ({ text }) => text === '{merged}',
      last: new Map([
        [1, written],
        [2, 1],
      ]),
      final: new Map(final === undefined ? [] : [['k', `{${final}}`]]),
    },
  ).length;
}

test('whoever ends with the item as it is was told enough', () => {
  expect(problems(['second'], 'second')).toBe(0);
  expect(problems(['first', 'second', 'second'], 'second')).toBe(0);
  expect(problems(['second', 'other', 'second'], 'second')).toBe(0);
  expect(problems(['first'], undefined)).toBe(0);
  // Nobody is told that a write was lost with its region: only of what it had hidden.
  expect(problems(['first', 'lost'], 'first')).toBe(0);
  expect(problems(['lost'], 'first')).toBe(1);
  expect(problems(['first', 'lost'], 'second')).toBe(1);
  expect(problems(['second', 'first'], 'first', 1)).toBe(0);
});

test('a merged item under the name of an older write is new, but only once', () => {
  const merged = { changes: [{ key: 'k', version: 'first', text: '{merged}' }] };
  expect(problems(['first', 'second', merged], 'merged')).toBe(0);
  expect(problems([merged, 'second', merged], 'merged')).toBe(1);
});

test('what was given up with its region is new when that comes back, and nothing else is', () => {
  const given = (n: number): ShownPage => ({ changes: [], there: new Map([[1, n]]) });
  expect(problems(['second', given(1), 'first', 'second'], 'second')).toBe(0);
  expect(problems(['second', given(2), 'first', 'second'], 'second')).toBe(1);
  expect(problems([given(1), 'second', 'first', 'second'], 'second')).toBe(1);
  expect(problems(['second', given(1), 'first'], 'second')).toBe(1);
});

test.each([
  ['the item was never shown', [], 'first'],
  ['an older version was the last one', ['first'], 'second'],
  ['another version was the last one', ['second', 'other'], 'second'],
  ['what was replaced came back', ['second', 'first', 'second'], 'second'],
])('%s', (_, shown, final) => {
  expect(problems(shown, final)).toBe(1);
});

test.each([
  ['all writes, and the last one as it is', ['first', 'second'], 'second', 0],
  ['a write twice', ['first', 'second', 'first', 'second'], 'second', 0],
  ['the end of the item', ['first', 'second', ''], '', 0],
  ['one write too few', ['second'], 'second', 1],
  ['what lost as the last', ['second', 'first'], 'second', 1],
  ['what was lost as the last', ['first', 'second', 'lost'], 'second', 0],
  ['an item that is gone as one that is there', ['first', 'second'], '', 1],
  ['an item that is there as one that is gone', ['first', 'second', ''], 'second', 1],
])('whoever is told %s', (_, told, final, count) => {
  const shown = told.map((version) => ({ key: 'k', version, text: version }));
  const isLost = ({ version }: ShownChange) => version === 'lost';
  const facts = { isLost, writes: new Set(['first', 'second']), final: new Map([['k', final]]) };
  expect(checkVersions(shown, facts)).toHaveLength(count);
});
