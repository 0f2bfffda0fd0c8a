/** Table clients know one endpoint and no roles, so a write waits here while the write region changes. */
import { type Runtime, retry, sleep } from '../../runtime/index.ts';
import { hasCode } from './errors.ts';

const WAIT_MS_MAX = 4_000;
const RETRY_MS = 50;

/** Repeats a write that a region refused for its role. Such a write has had no effect. */
export function throughRoleChanges<T>(runtime: Runtime, write: () => Promise<T>): Promise<T> {
  const endMs = runtime.monotonicMs() + WAIT_MS_MAX;
  return retry(write, (error) =>
    hasCode(error, 'WriteForbidden') && runtime.monotonicMs() < endMs ? sleep(runtime, RETRY_MS) : undefined,
  );
}
