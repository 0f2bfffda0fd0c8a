import type { Logger } from '../base/index.ts';

/** A problem of the cluster's set-up or state. The message is for the operator. */
export class ClusterError extends Error {
  override name = 'ClusterError';
}

/** The message of an error's root cause. */
export function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause === undefined ? error.message : reasonOf(error.cause);
}

/** Warns of a loop's failure once, not at every retry. Call the result with undefined after a success. */
export function problemReporter(logger: Logger, subject: string): (error: unknown) => void {
  let last: string | undefined;
  return (error) => {
    const reason = error === undefined ? undefined : reasonOf(error);
    if (reason !== undefined && reason !== last) logger.warn(`${subject}: ${reason}`);
    last = reason;
  };
}
