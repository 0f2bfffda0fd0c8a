import { expect, test } from 'vitest';
import { judgeSurveys, type Survey } from './surveys.ts';

const ADDED = [{ element: 'a', pk: 'p', session: 'one', atMs: 10 }];
const SOUND = { problems: [], vanished: [], staleMs: 0 };

function survey(startMs: number, elements: string, more: Partial<Survey> = {}): Survey {
  const times = { startMs, endMs: startMs + 1 };
  return { pk: 'p', session: 'one', elements: [...elements], companions: [], ...times, ...more };
}

test.each([
  ['another key has other elements', [survey(20, 'a'), survey(30, 'b', { pk: 'q' })], {}],
  ['a key that nobody asked for', [survey(30, '', { pk: 'q' })], { problems: ['neverRead: a'] }],
  ['an element that is gone', [survey(20, '', { session: 'two' })], { problems: ['lost: a'] }],
  ['an element that comes late', [survey(20, ''), survey(30, 'a')], { vanished: ['a'], staleMs: 10 }],
  [
    'a value alone',
    [survey(20, 'a', { companions: ['a', 'b'] })],
    { problems: ['half a transaction: no b'] },
  ],
])('%s', (_, surveys, found) => {
  expect(judgeSurveys(ADDED, surveys)).toEqual({ ...SOUND, ...found });
});
