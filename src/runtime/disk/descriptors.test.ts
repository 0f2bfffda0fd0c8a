import { expect, onTestFinished, test, vi } from 'vitest';
import { withDescriptor } from './descriptors.ts';

test.each([
  ['waits for a descriptor', 'EMFILE', 5, ['opened', 6]],
  ['gives up on a lasting shortage', 'ENFILE', 1000, ['ENFILE', 600]],
  ['fails at once for another reason', 'EACCES', 5, ['EACCES', 1]],
])('opening a file %s', async (_, code, failures, expected) => {
  // Test files share a process, in which `loop-watch.ts` may keep calling `setImmediate`.
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  let attempts = 0;
  const outcome = withDescriptor(async () => {
    if (++attempts <= failures) throw Object.assign(new Error(code), { code });
    return 'opened';
  }).catch((error) => error.code);
  await vi.runAllTimersAsync();
  expect([await outcome, attempts]).toEqual(expected);
});
