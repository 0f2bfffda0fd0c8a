/**
 * When a region cannot keep up with writes, the engine refuses them for a while. A MongoDB driver expects to
 * wait instead, so the server repeats the write itself.
 */
import { isOverload } from '../../../engine/index.ts';
import type { Operation } from '../operation.ts';

/**
 * A retry of a command makes the shard refuse its earlier attempts, but only for a limited time. This wait is
 * well below that, so an earlier attempt cannot wait it out and then write too.
 */
const WAIT_MS_MAX = 60_000;

/** Repeats a write that a busy region has refused. MongoDB makes writers wait, so drivers do not retry. */
export async function throughOverload<T>(operation: Operation, write: () => Promise<T>): Promise<T> {
  const { runtime } = operation.services;
  const endMs = runtime.monotonicMs() + WAIT_MS_MAX;
  for (;;) {
    try {
      return await write();
    } catch (error) {
      if (!isOverload(error) || runtime.monotonicMs() >= endMs) throw error;
      await operation.pause();
    }
  }
}
