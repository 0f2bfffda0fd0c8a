/**
 * Limits on what one call to a shard in another process may carry. The channel between two processes serves
 * many calls, so a message that would break it is refused before it is sent.
 */
import { DatabaseError } from '../../errors/index.ts';
import { ITEM_BYTES_MAX, LARGE_ITEM_LIMITS } from '../../resource/index.ts';
import type { BatchRequest, BatchResult, ItemResult, RequestContext } from '../messages.ts';

/**
 * Half of the longest frame that a node accepts. A longer frame would close the channel and fail its
 * calls.
 */
const BYTES_MAX = 32 << 20;
/** V8 writes objects of 2,000 levels, but overflows the receiver's stack when it reads them. */
const DEPTH_MAX = 1_000;

/** @throws DatabaseError `RequestEntityTooLarge` unless the bodies fit one message to or from a shard. */
export function demandFit(bodies: readonly (Buffer | string | undefined)[]): void {
  const sizes = bodies.map((body = '') => Buffer.byteLength(body));
  // Large items exist only in accounts whose nodes all accept longer frames. A write carries two versions.
  const bytesMax = sizes.some((size) => size > 2 * ITEM_BYTES_MAX)
    ? 2 * LARGE_ITEM_LIMITS.bytesMax
    : BYTES_MAX;
  if (sizes.reduce((sum, size) => sum + size, 0) <= bytesMax) return;
  throw new DatabaseError(
    'RequestEntityTooLarge',
    `One operation carries at most ${bytesMax >> 20} MiB of items to or from a shard.`,
  );
}

/**
 * Bounds the nesting of a client's value before it is sent to the shard that validates it.
 * @throws DatabaseError `BadRequest`
 */
export function demandShallow(value: unknown, depth = 0): void {
  if (typeof value !== 'object' || value === null) return;
  if (depth === DEPTH_MAX)
    throw new DatabaseError('BadRequest', 'A parameter, argument or filter is nested too deeply.');
  for (const part of Array.isArray(value) ? value : Object.values(value)) demandShallow(part, depth + 1);
}

/** The result of an operation, as it travels to the process that has sent the request. */
export function resultToSend(request: RequestContext, result: unknown): unknown {
  if (request.isMinimal !== true) return result;
  if (!('operations' in request)) return { ...(result as ItemResult), body: undefined };
  const [{ operations }, answer] = [request as BatchRequest, result as BatchResult];
  const results = answer.results.map((one, at) =>
    typeof one === 'object' && 'body' in one && operations[at]?.kind !== 'read'
      ? { ...one, body: undefined }
      : one,
  );
  return { ...answer, results };
}
