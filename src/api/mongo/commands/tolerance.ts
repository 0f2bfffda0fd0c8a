/** Requests that MongoDB refuses, but that earlier releases accepted, so programs may depend on them. */
import { MongoError } from '../bson/index.ts';
import type { Operation, Services } from '../operation.ts';
import { isRefusedStrictly } from './strict.ts';

/** The commands and codes that each region's log has warned of. */
const warned = new WeakMap<Services, Set<string>>();

/** Runs `check`. Its error is the reply under `--strict`, and otherwise one warning in the log. */
export function refuseIfStrict(operation: Operation, check: () => void): void {
  const { services, name } = operation;
  try {
    check();
  } catch (error) {
    if (!(error instanceof MongoError) || isRefusedStrictly(operation, error.message)) throw error;
    const known = warned.get(services) ?? new Set<string>();
    const kind = `${name} ${error.codeName}`;
    if (!known.has(kind))
      services.warn?.(
        `MongoDB and --strict refuse a ${name} that was accepted: ${JSON.stringify(error.message)}`,
      );
    warned.set(services, known.add(kind));
  }
}
