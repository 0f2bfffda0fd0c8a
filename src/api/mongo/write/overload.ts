/**
 * When a region cannot keep up with writes, the engine refuses them for a while. A MongoDB driver expects to
 * wait instead, so the server repeats the write itself.
 */
import { isOverload } from '../../../engine/index.ts';
import { retry } from '../../../runtime/index.ts';
import { RETRY_LIMITS_MS } from '../../protocol/index.ts';
import type { Operation } from '../operation.ts';

/** Repeats a write that a busy region has refused. MongoDB makes writers wait, so drivers do not retry. */
export function throughOverload<T>(operation: Operation, write: () => Promise<T>): Promise<T> {
  const { runtime } = operation.services;
  const endMs = runtime.monotonicMs() + RETRY_LIMITS_MS.overloadedCommand;
  return retry(write, (error) =>
    isOverload(error) && runtime.monotonicMs() < endMs ? operation.pause() : undefined,
  );
}
