import type { Items, ScanRequest, ScanResult } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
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
  const scan = async (request: ScanRequest): Promise<ScanResult> => {
    for (;;) {
      try {
        return await reads.scan(request);
      } catch (error) {
        if (!(error instanceof DatabaseError) || error.code !== 'RequestTimeout') throw error;
        await operation.pause();
      }
    }
  };
  return { scan };
}
