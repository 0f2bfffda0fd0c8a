/** Requests that MongoDB refuses, but that earlier releases accepted, so programs may depend on them. */
import { MongoError } from '../bson/index.ts';
import type { Operation, Services } from '../operation.ts';

/** The commands and codes that each region's log has warned of. */
const warned = new WeakMap<Services, Set<string>>();

/** Runs `check`. Its error is the reply under `--strict`, and otherwise one warning in the log. */
export function refuseIfStrict({ services, name }: Operation, check: () => void): void {
  try {
    check();
  } catch (error) {
    if (services.strict || !(error instanceof MongoError)) throw error;
    const known = warned.get(services) ?? new Set<string>();
    const kind = `${name} ${error.codeName}`;
    if (!known.has(kind))
      services.warn?.(
        `MongoDB and --strict refuse a ${name} that was accepted: ${JSON.stringify(error.message)}`,
      );
    warned.set(services, known.add(kind));
  }
}
