import { expect, test } from 'vitest';
import { RecentChanges } from './recent-changes.ts';

const putOf = (text) => ({ body: Buffer.from(text) });

test('a reader gets all changes since its count, or none', () => {
  const recent = new RecentChanges();
  recent.note(undefined, putOf('a'));
  expect(recent.after(0)).toEqual([]);
  recent.note(putOf('a'), putOf('a'));
  recent.note(putOf('a'), undefined);
  expect([recent.count, recent.after(0), recent.after(1)]).toEqual([2, [], [['a', '']]]);
  for (const letter of 'bc') recent.note(undefined, putOf(letter.repeat(600_000)));
  expect([recent.count, recent.after(2)]).toEqual([4, []]);
});
