import { expect, test, vi } from 'vitest';
import { createInProcessRunner } from './in-process-runner.ts';
import { Responder } from './responder.ts';

/** Time passes only through `clock`, and a run's silence ends only through `endSilence`. */
function open() {
  const clock = { ms: 0, endMs: 60_000, endSilence: () => undefined };
  const runtime = {
    monotonicMs: () => clock.ms,
    after(_, callback) {
      clock.endSilence = callback;
      return () => undefined;
    },
  };
  const runner = createInProcessRunner({ ...runtime, nowMs: () => 0, random: () => 0 });
  const runs = vi.spyOn(runner, 'run');
  const source = '((sum) => (n) => { if (n < 0) throw Error("negative"); return (sum += n) })(0)';
  const responder = new Responder({ runner, runtime, source, endMs: () => clock.endMs });
  const ask = (n) => responder.ask(n, `${Math.abs(n % 2)}`).then((answer) => answer.value ?? answer.reason);
  return { clock, runs, ask };
}

test('one run answers in order, and a failure ends only the questions on its topic', async () => {
  const { runs, ask } = open();
  expect(await Promise.all([1, 2, -1, 4, 5, 6].map(ask))).toEqual([1, 3, 'exception', 4, 'exception', 10]);
  expect(await ask(1)).toBe(11);
  expect(runs).toHaveBeenCalledTimes(2);
});

test('a run gives up its thread after a silence', async () => {
  const { clock, runs, ask } = open();
  await ask(1);
  clock.endSilence();
  expect(await runs.mock.results[0].value).toMatchObject({ kind: 'done' });
  expect(await ask(2)).toBe(2);
});

test('a question gets a new run if the present one would leave it too little time', async () => {
  const { clock, ask } = open();
  clock.endMs = 1000;
  expect([await ask(1), await ask(1)]).toEqual([1, 2]);
  clock.endMs = 60_000;
  expect([await ask(1), await ask(1)]).toEqual([1, 2]);
  clock.ms = 200;
  expect(await ask(1)).toBe(1);
});
