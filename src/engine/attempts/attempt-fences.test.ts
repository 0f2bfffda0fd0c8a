import { expect, test } from 'vitest';
import { AttemptFences } from './attempt-fences.ts';

const key = (sequence, session = 's') => ({ session, sequence, statement: 0 });

test('a fence stops a command and those before it, until the command comes back', () => {
  const fences = new AttemptFences({ monotonicMs: () => 0 });
  const stopped = () => [4, 5, 6].filter((sequence) => fences.stops(key(sequence)));
  fences.set(key(5));
  fences.set(key(3));
  expect([stopped(), fences.stops(key(5, 'other'))]).toEqual([[4, 5], false]);
  fences.lift(key(5));
  expect(stopped()).toEqual([4]);
});

test('the fences are not complete for times before the opening, or before one was forgotten', () => {
  let nowMs = 1_000;
  const fences = new AttemptFences({ monotonicMs: () => nowMs });
  fences.set(key(1));
  expect([fences.isCompleteSince(999), fences.isCompleteSince(1_000)]).toEqual([false, true]);
  nowMs += 6 * 60_000;
  fences.set(key(1, 'other'));
  expect([fences.stops(key(1)), fences.isCompleteSince(1_000)]).toEqual([false, false]);
});

test("the target of a move takes over the source's fences, and its gap", () => {
  let nowMs = 0;
  const target = new AttemptFences({ monotonicMs: () => nowMs });
  nowMs = 500;
  const source = new AttemptFences({ monotonicMs: () => nowMs + 7_000 });
  source.set(key(2));
  nowMs = 900;
  target.adopt(source.copy());
  expect([target.stops(key(2)), target.isCompleteSince(499), target.isCompleteSince(500)]).toEqual([
    true,
    false,
    true,
  ]);
});
