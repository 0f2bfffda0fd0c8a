import { isOverload } from '../../../engine/index.ts';
import type { Operation } from '../operation.ts';

/** Well below the time for which a shard keeps the fence that stops an earlier attempt of a command. */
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
