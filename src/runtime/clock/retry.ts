/**
 * Repeats `attempt` until it succeeds. After a failure, `backOff` returns the wait before the next attempt.
 * To give up, it returns undefined, which passes the failure on, or fails with an error of its own.
 */
export async function retry<T>(
  attempt: () => Promise<T>,
  backOff: (error: unknown) => Promise<void> | undefined,
): Promise<T> {
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      const wait = backOff(error);
      if (wait === undefined) throw error;
      await wait;
    }
  }
}
