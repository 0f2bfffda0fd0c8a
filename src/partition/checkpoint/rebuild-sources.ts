/** Proves that a partition's views can be rebuilt, before any of them is cleared. */
import { LogDamagedError } from '../../log/index.ts';
import type { Checkpoint } from '../history/checkpoint-file.ts';
import type { PartitionHistory } from '../history/partition-history.ts';

/** The store has no usable views of a partition, and nothing to rebuild them from. */
export class ViewsLostError extends LogDamagedError {
  override name = 'ViewsLostError';
}

/**
 * Reads the newest intact checkpoint that `fits`, and the log after it. Returns what prevents a rebuild from
 * them, or undefined if nothing does. It sets the damaged checkpoints that it meets aside.
 */
export async function rebuildObstacle(
  history: PartitionHistory,
  fits: (checkpoint: Checkpoint) => boolean = () => true,
): Promise<string | undefined> {
  const { log, catalog } = history;
  const newest = () => history.checkpoints().findLast((one) => one.position.lsn <= log.tail() && fits(one));
  let source = newest();
  while (source !== undefined && !(await catalog?.verify(source))) source = newest();
  if (source === undefined && log.head() > 1) return 'its log is trimmed and no intact checkpoint is left';
  try {
    for await (const _ of log.scan((source?.position.lsn ?? 0) + 1, log.tail()));
    return undefined;
  } catch (error) {
    if (error instanceof LogDamagedError) return error.message;
    throw error;
  }
}
