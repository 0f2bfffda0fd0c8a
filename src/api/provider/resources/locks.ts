/** Management locks: which requests they refuse. */
import { ProviderError } from '../http/errors.ts';
import { isWithin } from '../http/paths.ts';
import type { LockRecord } from '../store.ts';

/**
 * Throws 409 if a lock forbids the request. A lock covers its scope and everything below it, and also
 * prevents the deletion of anything that contains its scope.
 */
export function demandUnlocked(locks: readonly LockRecord[], method: string, id: string): void {
  if (method === 'GET' || method === 'HEAD') return;
  const lock = locks.find(({ scope, level }) =>
    method === 'DELETE'
      ? isWithin(id, scope) || isWithin(scope, id)
      : level === 'ReadOnly' && isWithin(id, scope),
  );
  if (lock === undefined) return;
  const message = `The ${lock.level} lock '${lock.name}' on ${lock.scope} forbids ${method} ${id}.`;
  throw new ProviderError(409, 'ScopeLocked', `${message} Remove the lock first.`);
}
