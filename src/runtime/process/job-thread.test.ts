import { expect, onTestFinished, test } from 'vitest';
import { createSimulatedClock } from '../../../test/kit/simulated-clock.ts';
import { processMemory } from '../../base/index.ts';
import { sleep } from '../runtime.ts';
import { BackgroundThread, decodeValue, encodeValue, Signal } from './job-thread.ts';
import { runJob } from './jobs.ts';

const JOB = { name: 'copy', run: async () => 'event loop' };

/** A thread whose jobs take 3 s. Their input says how fast they are, or how they end. */
function open() {
  const clock = createSimulatedClock();
  onTestFinished(() => clock.halt());
  const counts = { started: 0, ended: 0, working: 0 };
  const jobThread = new BackgroundThread(clock, ({ onMessage, onGone }) => {
    counts.started++;
    const work = async ({ input, signals }) => {
      const { kibPerStep = 1024, end } = decodeValue(input);
      counts.working++;
      let steps = 0;
      for (; steps < 60 && signals[Signal.isCancelled] === 0; steps++) {
        await sleep(clock, 50);
        signals[Signal.movedKib] += kibPerStep;
      }
      counts.working--;
      if (end === 'death') onGone();
      else onMessage(end === 'error' || steps < 60 ? undefined : encodeValue('thread'));
    };
    return { post: (message) => void work(message), end: () => counts.ended++ };
  });
  const order = { runtime: { jobThread }, bytes: 1 << 30, isWanted: () => true };
  return { clock, counts, run: (input = {}, more = {}) => runJob(JOB, input, { ...order, ...more }) };
}

test('large jobs take turns in one thread, which ends when it is idle', async () => {
  const { clock, counts, run } = open();
  expect(await run({}, { bytes: 1_000 })).toBe('event loop');
  expect(counts.started).toBe(0);
  expect(await Promise.all([run(), run()])).toEqual(['thread', 'thread']);
  expect(clock.monotonicMs()).toBeGreaterThanOrEqual(6_000);
  await sleep(clock, 31_000);
  expect(counts).toEqual({ started: 1, ended: 1, working: 0 });
});

test.each([
  ['fails', { end: 'error' }, 'thread'],
  ['dies', { end: 'death' }, 'event loop'],
  ['starves', { kibPerStep: 100 }, 'event loop'],
])('a job runs again on the event loop after the thread %s at it', async (_, input, next) => {
  const { clock, counts, run } = open();
  const first = run(input).then((place) => [place, counts.working]);
  expect(await first).toEqual(['event loop', 0]);
  expect(await run()).toBe(next);
  await sleep(clock, 5_000);
  expect(await run()).toBe('thread');
});

test('the thread gives up a job that is no longer wanted', async () => {
  const { clock, run } = open();
  expect(await run({}, { isWanted: () => clock.monotonicMs() < 500 })).toBe('event loop');
  expect(clock.monotonicMs()).toBeLessThan(1_000);
});

test('under memory pressure the thread ends, and takes no job', async () => {
  const { clock, counts, run } = open();
  onTestFinished(() => {
    processMemory.isUnderPressure = false;
  });
  const [first, second] = [run(), run()];
  await sleep(clock, 100);
  processMemory.isUnderPressure = true;
  expect([await first, await second]).toEqual(['thread', 'event loop']);
  await sleep(clock, 10);
  expect(counts).toEqual({ started: 1, ended: 1, working: 0 });
});
