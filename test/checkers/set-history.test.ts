import { expect, test } from 'vitest';
import { checkSetReads, type SetRead } from './set-history.ts';

const SOUND = { lost: [], staleMs: new Map(), vanished: [], neverRead: [], duplicated: [] };
const ADDED = [{ element: 'a', session: 'writer', atMs: 10 }];

function read(startMs: number, elements: string, session = `reader at ${startMs}`): SetRead {
  return { session, startMs, endMs: startMs + 5, elements: [...elements] };
}

test.each([
  ['shown from when it was acknowledged', [read(0, ''), read(20, 'a')], {}],
  ['missed by a read that had begun by then', [read(9, ''), read(20, 'a')], {}],
  ['missed by a read that had begun when another one showed it', [read(20, 'ab'), read(24, 'a')], {}],
  ['missed for a while', [read(40, 'a'), read(20, ''), read(30, '')], { staleMs: new Map([['a', 20]]) }],
  ['shown to one and then not to another', [read(0, 'a'), read(8, ''), read(20, 'a')], stale(3)],
  ['missed by who added it', [read(20, '', 'writer'), read(30, 'a')], { ...stale(10), vanished: ['a'] }],
  [
    'gone and back again',
    [read(20, 'a', 'one'), read(30, '', 'one'), read(40, 'a', 'one')],
    { ...stale(20), vanished: ['a'] },
  ],
  ['acknowledged and gone', [read(20, 'a'), read(30, '')], { lost: ['a'] }],
  ['shown without having been acknowledged, and gone', [read(20, 'ab'), read(30, 'a')], { lost: ['b'] }],
  ['never looked for', [read(0, '')], { neverRead: ['a'] }],
  ['twice for a while', [read(20, 'aa'), read(30, 'a')], { duplicated: ['a'] }],
])('an element that is %s', (_, reads, found) => {
  expect(checkSetReads(ADDED, reads)).toEqual({ ...SOUND, ...found });
});

function stale(ms: number) {
  return { staleMs: new Map([['a', ms]]) };
}
