import { expect, test } from 'vitest';
import { LogDamagedError } from '../../log/index.ts';
import { Scrubber } from './scrubber.ts';

test('the log, the checkpoints and the store are scrubbed at the start and then daily', async () => {
  const timers = [];
  const told = [];
  let rounds = 0;
  const scrubber = new Scrubber({
    runtime: {
      after: (delayMs, task) => {
        const timer = { delayMs, task, isCancelled: false };
        timers.push(timer);
        return () => {
          timer.isCancelled = true;
        };
      },
    },
    log: { scrub: async () => [new LogDamagedError(`log ${++rounds}`)] },
    onLogDamage: ({ message }) => told.push(message),
    checkpoints: { scrub: () => Promise.reject('outage') },
    store: { scrub: async (pace) => void told.push(`store ${await pace(4 << 20)}`) },
    onError: (error) => told.push(error),
  });
  const fire = () => {
    timers.at(-1)?.task();
    return new Promise((resolve) => setImmediate(resolve));
  };
  for (let step = 0; step < 3; step++) await fire();
  expect(timers.map(({ delayMs }) => delayMs)).toEqual([1024, 86_400_000, 1024]);
  expect(scrubber.damagedSegments).toBe(1);
  scrubber.stop();
  await fire();
  expect(told).toEqual(['log 1', 'outage', 'store true', 'log 2', 'outage', 'store false']);
  expect(timers.map(({ isCancelled }) => isCancelled)).toEqual([false, false, true]);
});
