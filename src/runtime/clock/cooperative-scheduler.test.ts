import { expect, test } from 'vitest';
import { CooperativeScheduler } from './cooperative-scheduler.ts';

/** A process whose clock moves only when the test moves it, and whose events run one by one. */
function standing() {
  const events: (() => void)[] = [];
  const process = {
    ms: 0,
    monotonicMs: () => process.ms,
    soon: (task: () => void) => void events.push(task),
    /** Lets promises settle, then runs the waiting tasks. Returns false if there are none. */
    async event(onEvent: () => void): Promise<boolean> {
      await new Promise((resolve) => setImmediate(resolve));
      const due = events.splice(0);
      if (due.length > 0) onEvent();
      for (const task of due) task();
      return due.length > 0;
    },
  };
  return process;
}

async function work(turns: CooperativeScheduler, pieces: number, onPiece: () => void): Promise<void> {
  const turn = turns.begin();
  for (let piece = 0; piece < pieces; piece++) {
    onPiece();
    await turn();
  }
}

/** Pieces done in each event. */
async function pieces(process: ReturnType<typeof standing>, count: number, msOfPiece: number, otherMs = 0) {
  const perEvent = [0];
  const all = work(new CooperativeScheduler(process), count, () => {
    perEvent.push((perEvent.pop() as number) + 1);
    process.ms += msOfPiece;
  });
  const between = () => {
    perEvent.push(0);
    process.ms += otherMs;
  };
  while (await process.event(between));
  await all;
  return perEvent;
}

test('a long job yields when its time slice is over', async () => {
  expect(await pieces(standing(), 9, 1, 5)).toEqual([2, 2, 2, 2, 1]);
});

test('beside light work, the later slices are short', async () => {
  expect(await pieces(standing(), 13, 0.25)).toEqual([8, 2, 2, 1]);
});

test('a long job yields after a fixed number of steps if the clock stands still', async () => {
  expect(await pieces(standing(), 40, 0)).toEqual([16, 16, 8]);
});

test('of several long jobs, only one resumes in each event', async () => {
  const process = standing();
  const turns = new CooperativeScheduler(process);
  const events: string[] = [''];
  const all = ['a', 'b', 'c'].map((name) =>
    work(turns, 2, () => {
      events.push(events.pop() + name);
      process.ms += 5;
    }),
  );
  while (await process.event(() => events.push('')));
  await Promise.all(all);
  expect(events).toEqual(['abc', 'a', 'b', 'c', '', '', '']);
});
