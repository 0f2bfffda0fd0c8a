import { DatabaseError } from '../../errors/index.ts';

/** Half of a frame between processes. A larger frame would end the channel, and all calls on it. */
const BYTES_MAX = 32 << 20;

/** @throws DatabaseError `RequestEntityTooLarge` unless the bodies fit one message to or from a shard. */
export function demandFit(bodies: readonly (Buffer | string | undefined)[]): void {
  if (bodies.reduce((sum, body = '') => sum + Buffer.byteLength(body), 0) <= BYTES_MAX) return;
  throw new DatabaseError(
    'RequestEntityTooLarge',
    'One operation carries at most 32 MiB of items to or from a shard.',
  );
}
