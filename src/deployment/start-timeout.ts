import type { Runtime } from '../runtime/index.ts';

/** How long the start of a region waits for it to serve clients. */
const TIMEOUT_MS = 10_000;
/**
 * The wait at the start of a server without a damaged region: its ready line should mean that all regions
 * serve.
 */
export const SERVER_TIMEOUT_MS = 600_000;

/**
 * Settles as `admission` does, or resolves at the timeout. A region may wait for its peers as long as they
 * are down, and the caller may be about to start them.
 */
export async function waitAtMost(
  runtime: Runtime,
  admission: Promise<void>,
  timeoutMs = TIMEOUT_MS,
): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    const cancel = runtime.after(timeoutMs, resolve);
    // A failure after the timeout is not reported. The region's status shows that it does not serve.
    admission.finally(cancel).then(resolve, reject);
  });
}
