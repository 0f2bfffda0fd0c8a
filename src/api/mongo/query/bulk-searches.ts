import type { Items } from '../../../engine/index.ts';
import { retry } from '../../../runtime/index.ts';
import { isEngineError } from '../error-reply.ts';
import type { Operation } from '../operation.ts';

/**
 * Where a command scans. A bulk of updates or deletes repeats a page that has timed out on a busy server,
 * until the command's own timeout: no driver retries that error, so the bulk would stay half done.
 */
export function scannerOf(operation: Operation): Pick<Items, 'scan'> {
  const { reads, name, body } = operation;
  const statements = name === 'update' || name === 'delete' ? body.get(`${name}s`) : undefined;
  if (!Array.isArray(statements) || statements.length < 2 || operation.transaction !== undefined)
    return reads;
  const backOff = (error: unknown) =>
    isEngineError(error, 'RequestTimeout') ? operation.pause() : undefined;
  return { scan: (request) => retry(() => reads.scan(request), backOff) };
}
