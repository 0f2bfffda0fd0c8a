/** The error by which a shard redirects the router to the shard that holds a partition. */
import { DatabaseError } from '../../errors/index.ts';
import type { WireError } from './wire-error.ts';

const MESSAGE = 'The partition belongs to another shard.';

/** The target is in `additionalInfo`, which survives forwarding between regions. */
export function redirectTo(shard: number): DatabaseError {
  return new DatabaseError('BadRequest', MESSAGE, { additionalInfo: String(shard) });
}

/** The shard that an error redirects to, if it does. */
export function redirectionOf({ message, details }: WireError): number | undefined {
  return message === MESSAGE ? Number(details.additionalInfo) : undefined;
}

/** Whether the router will send the operation again, so that no client sees the error. */
export function isRedirect(error: unknown): boolean {
  return error instanceof DatabaseError && error.message === MESSAGE;
}
