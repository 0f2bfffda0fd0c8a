import { expect, test } from 'vitest';
import { createSimulatedClock } from '../../../test/kit/simulated-clock.ts';
import { awaitFreeze } from './freeze-watch.ts';

const silence = () => new Promise(() => undefined);

test.each([
  ['answers', { ping: async () => undefined }, undefined],
  ['is paused by a fault', { isPaused: () => true }, undefined],
  ['is stopped', {}, 2],
  ['computes', { restingCpuTime: () => undefined }, 60],
  ['sleeps at each check, but uses CPU in between', { restingCpuTime: (nowMs) => `${nowMs}` }, 60],
])('a process that %s', async (_name, { restingCpuTime = () => '7', ...traits }, frozenAfterSeconds) => {
  const runtime = createSimulatedClock();
  const startMs = runtime.monotonicMs();
  const seconds = () => Math.round((runtime.monotonicMs() - startMs) / 1000);
  const isFrozen = await awaitFreeze({
    runtime,
    ping: silence,
    restingCpuTime: () => restingCpuTime(runtime.monotonicMs()),
    isPaused: () => false,
    hasEnded: () => seconds() > 100,
    ...traits,
  });
  expect(isFrozen ? seconds() : undefined).toBe(frozenAfterSeconds);
});
