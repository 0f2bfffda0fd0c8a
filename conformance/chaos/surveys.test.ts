import { expect, test } from 'vitest';
import { judgeSurveys, type Survey } from './surveys.ts';

const ADDED = [{ element: 'a', pk: 'p', session: 'one', atMs: 10 }];
const SOUND = { problems: [], vanished: [], staleMs: 0 };

function survey(startMs: number, elements: string, more: Partial<Survey> = {}): Survey {
  const times = { startMs, endMs: startMs + 1 };
  return { pk: 'p', session: 'one', elements: [...elements], registers: new Map(), ...times, ...more };
}

test.each([
  ['another key has other elements', [survey(20, 'a'), survey(30, 'b', { pk: 'q' })], {}],
  ['a key that nobody asked for', [survey(30, '', { pk: 'q' })], { problems: ['neverRead: a'] }],
  ['an element that is gone', [survey(20, '', { session: 'two' })], { problems: ['lost: a'] }],
  ['an element that comes late', [survey(20, ''), survey(30, 'a')], { vanished: ['a'], staleMs: 10 }],
])('%s', (_, surveys, found) => {
  expect(judgeSurveys(ADDED, surveys, [])).toEqual({ ...SOUND, ...found });
});

test.each([
  ['', [], []],
  ['1', ['element-1'], []],
  ['1', [], ['the value 1 without its element']],
  ['', ['element-1'], ['the element of 1 without its value']],
])("a swap that shows as '%s' and %j", (value, elements, problems) => {
  const shown = survey(20, '', { elements, registers: new Map([['x', value]]) });
  expect(judgeSurveys([], [shown], [{ key: 'x', expected: '', value: '1' }]).problems).toEqual(problems);
});
