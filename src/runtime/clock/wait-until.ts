import { type Runtime, sleep } from '../runtime.ts';

interface WaitOptions {
  /** The sleep between two checks. */
  readonly pollMs: number;
  /** Unlimited by default. A check that is running is not interrupted. */
  readonly timeoutMs?: number;
  /** The monotonic time from which the timeout counts; by default now. */
  readonly sinceMs?: number | undefined;
  /** Omits the last check, which begins after the timeout. For a check that can itself take long. */
  readonly skipsLateCheck?: boolean;
  /** Runs after each sleep. It rejects to end the wait. */
  readonly afterSleep?: () => Promise<void>;
}

/**
 * Polls until `condition` holds, and resolves with false if the timeout comes first. Other tasks may run
 * before the caller continues, so a caller that must act in the same step as the check needs its own loop.
 */
export async function waitUntil(
  runtime: Runtime,
  condition: () => boolean | Promise<boolean>,
  { pollMs, timeoutMs = Infinity, sinceMs = runtime.monotonicMs(), skipsLateCheck, afterSleep }: WaitOptions,
): Promise<boolean> {
  const deadlineMs = sinceMs + timeoutMs;
  for (;;) {
    if (skipsLateCheck && runtime.monotonicMs() >= deadlineMs) return false;
    if (await condition()) return true;
    if (runtime.monotonicMs() >= deadlineMs) return false;
    await sleep(runtime, pollMs);
    if (afterSleep !== undefined) await afterSleep();
  }
}
