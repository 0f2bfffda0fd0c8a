/** A *growing* partition is one that is catching up with its log before it opens, as a split child does. */

import { ObjectOutageError } from '../../log/index.ts';
import { type Runtime, sleep } from '../../runtime/index.ts';
import type { PartitionLog } from '../history/partition-log.ts';
import type { Partition } from '../partition.ts';

const RETRY_MS = 1_000;

/** Runs work that reads a partition's history, and that can be repeated after a failure. */
export type HistoryWork = (work: () => Promise<void>) => Promise<void>;

export const once: HistoryWork = (work) => work();

/**
 * Retries the work during an outage of the object store. A failed split or move would otherwise stop a shard
 * that can serve requests without that store.
 */
export function throughOutages(runtime: Runtime, isStopped: () => boolean): HistoryWork {
  return async (work) => {
    for (;;) {
      try {
        return await work();
      } catch (error) {
        if (!(error instanceof ObjectOutageError)) throw error;
        await sleep(runtime, RETRY_MS);
        if (isStopped()) throw error;
      }
    }
  };
}

/** A partition that is catching up with its log, and is not open for requests yet. */
export interface Growing {
  readonly partition: Partition;
  readonly log: PartitionLog;
  readonly run: HistoryWork;
  /** Resolves when the latest round of catching up has ended. */
  round: Promise<void>;
}

/** Applies the log entries that memory lacks. Waits for earlier rounds, or entries would be applied twice. */
export function catchUp(growing: Growing, pause: () => Promise<void>, chunkBytes?: number): Promise<void> {
  growing.round = growing.round.then(() => growing.run(() => growing.partition.recover(pause, chunkBytes)));
  return growing.round;
}
