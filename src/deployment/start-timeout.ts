import type { Runtime } from '../runtime/index.ts';

/** How long whoever starts a region is kept waiting for it to answer clients. */
const TIMEOUT_MS = 10_000;
/** The same for the start of a server whose regions are all up: its ready line should mean all of them. */
export const SERVER_TIMEOUT_MS = 600_000;

/**
 * Settles as `admission` does, or resolves when that takes long: a region can wait for others for as long as
 * those are down, and whoever starts the regions may start the others next.
 */
export async function waitAtMost(
  runtime: Runtime,
  admission: Promise<void>,
  timeoutMs = TIMEOUT_MS,
): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    const cancel = runtime.after(timeoutMs, resolve);
    // A failure after that is told to nobody: its status says that it does not serve.
    admission.finally(cancel).then(resolve, reject);
  });
}
