import type { Directory } from '../../account/index.ts';
import { type Runtime, waitUntil } from '../../runtime/index.ts';

const REVISION_WAIT_MS = 1_000;
const POLL_MS = 2;

/** Waits briefly for a change of the account that another process has already seen. */
export async function awaitRevision(
  runtime: Runtime,
  directory: Pick<Directory, 'state'>,
  revision: number,
): Promise<void> {
  const hasRevision = () => directory.state.revision >= revision;
  await waitUntil(runtime, hasRevision, { pollMs: POLL_MS, timeoutMs: REVISION_WAIT_MS });
}
