import { DatabaseError } from '../../errors/index.ts';

/** Half of a frame between processes. A larger frame would end the channel, and all calls on it. */
const BYTES_MAX = 32 << 20;
/** V8 writes objects of 2,000 levels, but overflows the receiver's stack when it reads them. */
const DEPTH_MAX = 1_000;

/** @throws DatabaseError `RequestEntityTooLarge` unless the bodies fit one message to or from a shard. */
export function demandFit(bodies: readonly (Buffer | string | undefined)[]): void {
  if (bodies.reduce((sum, body = '') => sum + Buffer.byteLength(body), 0) <= BYTES_MAX) return;
  throw new DatabaseError(
    'RequestEntityTooLarge',
    'One operation carries at most 32 MiB of items to or from a shard.',
  );
}

/** For a client's values that only the shard validates. @throws DatabaseError `BadRequest` */
export function demandShallow(value: unknown, depth = 0): void {
  if (typeof value !== 'object' || value === null) return;
  if (depth === DEPTH_MAX)
    throw new DatabaseError('BadRequest', 'A parameter, argument or filter is nested too deeply.');
  for (const part of Array.isArray(value) ? value : Object.values(value)) demandShallow(part, depth + 1);
}
