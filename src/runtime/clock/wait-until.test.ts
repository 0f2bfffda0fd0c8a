import { expect, test } from 'vitest';
import { waitUntil } from './wait-until.ts';

/** Waits for the time 30 on a clock that jumps over each sleep. Returns the result and the checks' times. */
async function waitForThirty(options, wrap = (holds) => holds) {
  let nowMs = 0;
  const runtime = {
    monotonicMs: () => nowMs,
    after(delayMs, task) {
      nowMs += delayMs;
      task();
    },
  };
  const checks = [];
  const condition = () => {
    checks.push(nowMs);
    return wrap(nowMs >= 30);
  };
  return [await waitUntil(runtime, condition, { pollMs: 10, ...options }), checks];
}

test.each([
  [{}, true, [0, 10, 20, 30]],
  [{ timeoutMs: 20 }, false, [0, 10, 20]],
  [{ timeoutMs: 25 }, true, [0, 10, 20, 30]],
  [{ timeoutMs: 25, skipsLateCheck: true }, false, [0, 10, 20]],
  [{ timeoutMs: 25, sinceMs: -25 }, false, [0]],
  [{ timeoutMs: 25, sinceMs: -25, skipsLateCheck: true }, false, []],
])('a wait with %j gives %s after checks at %j', async (options, ...expected) => {
  expect(await waitForThirty(options)).toEqual(expected);
  expect(await waitForThirty(options, async (holds) => holds)).toEqual(expected);
});

test('a failure of the condition or of afterSleep ends the wait', async () => {
  const fail = () => Promise.reject('killed');
  await expect(waitForThirty({}, fail)).rejects.toBe('killed');
  await expect(waitForThirty({ afterSleep: fail })).rejects.toBe('killed');
});
