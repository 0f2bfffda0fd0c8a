import type { Directory } from '../../account/index.ts';
import { type Runtime, sleep } from '../../runtime/index.ts';

const REVISION_WAIT_MS = 1_000;
const POLL_MS = 2;

/** Waits briefly for a change of the account that another process has already seen. */
export async function awaitRevision(runtime: Runtime, directory: Directory, revision: number): Promise<void> {
  const endMs = runtime.monotonicMs() + REVISION_WAIT_MS;
  while (directory.state.revision < revision && runtime.monotonicMs() < endMs) await sleep(runtime, POLL_MS);
}
