import { type Runtime, waitUntil } from '../../runtime/index.ts';
import type { Deployment } from './deployment.ts';

const TIMEOUT_MS = 5000;
const POLL_MS = 10;

/** Resolves once the running regions have applied the account's state, so that the next request sees it. */
export async function awaitPropagation(
  { runtime, deployment }: { readonly runtime: Runtime; readonly deployment: Deployment },
  timeoutMs = TIMEOUT_MS,
): Promise<void> {
  const { revision } = deployment.directory.state;
  const hasApplied = async (region: string) =>
    deployment.hasRevision?.(region, revision) ??
    ((await deployment.status(region))?.revision ?? revision) >= revision;
  let isOver = false;
  const reach = (region: string) =>
    waitUntil(runtime, () => isOver || hasApplied(region), { pollMs: POLL_MS });
  const reaching = Promise.allSettled(deployment.regions.map(reach));
  await new Promise<unknown>((resolve) => {
    const cancel = runtime.after(timeoutMs, () => resolve(undefined));
    void reaching.finally(cancel).then(resolve);
  });
  isOver = true;
}
