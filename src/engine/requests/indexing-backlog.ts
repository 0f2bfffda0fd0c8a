/**
 * After a bulk load, a read of an index must first compute the terms of thousands of unflushed items, which
 * can take longer than one operation may. The read then ends before its deadline, and the engine that the API
 * has called repeats it with a new one. The items keep their terms, so each attempt continues the work.
 * A query that may be suspended needs no repeat.
 */
import { DatabaseError } from '../../errors/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { RequestContext } from '../messages.ts';
import type { Pace } from './pace.ts';

/** Identifies the error, whose class would not survive the trip between processes. */
const MESSAGE = 'The index is still catching up with recent writes; the read changed nothing.';
/** The timeout of the NoSQL clients is 60 s. */
const REPEATING_MS_MAX = 50_000;
/**
 * A read indexes for at least this share of the timeout, so that a few new items never make it start again.
 */
const INDEXING_SHARE_MIN = 0.1;

/** The `SourceView.onIndexing` for all sources of one read. */
export function indexingLimit(
  { runtime, operationTimeoutMs }: { readonly runtime: Runtime; readonly operationTimeoutMs: number },
  pace: Pace,
): () => void {
  let earliestMs: number | undefined;
  return () => {
    const nowMs = runtime.monotonicMs();
    earliestMs ??= nowMs + INDEXING_SHARE_MIN * operationTimeoutMs;
    if (nowMs > earliestMs && pace.isOverdue()) throw new DatabaseError('RequestTimeout', MESSAGE);
  };
}

export function isIndexingBacklog(error: unknown): boolean {
  return error instanceof DatabaseError && error.message === MESSAGE;
}

/**
 * Repeats the read while it ends at its `indexingLimit`, unless an enclosing request has set its deadline.
 */
export function throughIndexing<R extends RequestContext & { readonly waitMsMax?: number }, A>(
  runtime: Pick<Runtime, 'monotonicMs'>,
  read: (request: R) => Promise<A>,
): (request: R) => Promise<A> {
  const attempt = (request: R, endMs: number): Promise<A> =>
    read(request).catch((error: unknown) => {
      if (!isIndexingBacklog(error) || runtime.monotonicMs() > endMs) throw error;
      return attempt(request, endMs);
    });
  return (request) =>
    request.requestedAtMs === undefined
      ? attempt(request, runtime.monotonicMs() + (request.waitMsMax ?? REPEATING_MS_MAX))
      : read(request);
}
