import { expect, test } from 'vitest';
import { spread } from './spread-turn.ts';

/** Runs pieces of work of these lengths on a clock of its own. Returns the pauses between them. */
async function pausesOf(piecesMs, mayPause, slices = undefined) {
  const pauses = [];
  let [nowMs, turns] = [0, 0];
  const after = (ms, wake) => {
    pauses.push(ms);
    nowMs += ms;
    wake();
  };
  const count = async () => {
    turns++;
  };
  const runtime = { monotonicMs: () => nowMs, after, slices };
  await spread(runtime, { turn: count, mayPause: () => mayPause(turns) }, async (turn) => {
    for (const ms of piecesMs) {
      nowMs += ms;
      await turn();
    }
  });
  expect(turns).toBe(piecesMs.length);
  return pauses;
}

test('a spread task pauses four times as long as it ran, up to a limit', async () => {
  expect(await pausesOf([1, 1, 1, 2, 1_000, 1], () => true)).toEqual([8, 12, 50]);
});

test('a task that must hurry only yields', async () => {
  expect(await pausesOf([2, 2, 2, 2], (turns) => turns < 1)).toEqual([8]);
});

test('the tasks of one event loop share a fifth of its time', async () => {
  const slices = {};
  await spread({ monotonicMs: () => 0, slices }, {}, async () =>
    expect(await pausesOf([2], () => true, slices)).toEqual([18]),
  );
  expect(await pausesOf([2], () => true, slices)).toEqual([8]);
});
