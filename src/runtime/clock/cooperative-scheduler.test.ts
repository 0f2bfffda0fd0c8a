import { expect, test } from 'vitest';
import { CooperativeScheduler } from './cooperative-scheduler.ts';
import { SliceQueue } from './slice-queue.ts';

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
      for (const task of due) {
        task();
        await new Promise((resolve) => setImmediate(resolve));
      }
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
async function pieces(
  process: ReturnType<typeof standing>,
  count: number,
  msOfPiece: number,
  otherMs = (_event: number) => 0,
) {
  const perEvent = [0];
  const all = work(new CooperativeScheduler(process), count, () => {
    perEvent.push((perEvent.pop() as number) + 1);
    process.ms += msOfPiece;
  });
  const between = () => {
    perEvent.push(0);
    process.ms += otherMs(perEvent.length);
  };
  while (await process.event(between));
  await all;
  return perEvent;
}

test('beside light work, a long job yields when a short slice is over', async () => {
  expect(await pieces(standing(), 11, 0.125)).toEqual([4, 3, 3, 1]);
});

test('one long pause does not lengthen the slices', async () => {
  expect(await pieces(standing(), 9, 0.25, (event) => (event === 3 ? 50 : 0))).toEqual([2, 2, 2, 2, 1]);
});

test('under sustained load, slices grow with the time that requests take', async () => {
  const perEvent = await pieces(standing(), 800, 0.5, () => 10);
  expect(perEvent.slice(-5, -1)).toEqual([8, 8, 8, 8]);
});

test('the schedulers of a process take turns, with one slice in each event', async () => {
  const process = standing();
  const runtime = { ...process, slices: new SliceQueue(process) };
  const [scans, replica] = [new CooperativeScheduler(runtime), new CooperativeScheduler(runtime)];
  const events: string[] = [''];
  const all = Object.entries({ a: scans, b: scans, r: replica }).map(([name, turns]) =>
    work(turns, 3, () => {
      events.push(events.pop() + name);
      process.ms += 1;
    }),
  );
  while (await process.event(() => events.push('')));
  await Promise.all(all);
  expect(events).toEqual(['abr', 'a', 'r', 'b', 'r', 'a', '', 'b', '', '']);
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
