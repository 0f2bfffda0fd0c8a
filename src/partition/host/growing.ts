import { ObjectOutageError } from '../../log/index.ts';
import { type Runtime, sleep } from '../../runtime/index.ts';
import type { Partition } from '../partition.ts';
import type { PartitionLog } from '../write/partition-log.ts';

const RETRY_MS = 1_000;

/** Runs work that reads a partition's history, and that can be repeated after a failure. */
export type HistoryWork = (work: () => Promise<void>) => Promise<void>;

export const once: HistoryWork = (work) => work();

/** For a split or a move, whose failure would stop a shard that can serve without the object store. */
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

/** A partition that follows its log, and does not serve yet. */
export interface Growing {
  readonly partition: Partition;
  readonly log: PartitionLog;
  readonly run: HistoryWork;
  /** Resolves when the latest round of catching up has ended. */
  round: Promise<void>;
}

/** Applies what the log has and memory lacks, after all earlier rounds: two at once would apply it twice. */
export function catchUp(growing: Growing, pause: () => Promise<void>, chunkBytes?: number): Promise<void> {
  growing.round = growing.round.then(() => growing.run(() => growing.partition.recover(pause, chunkBytes)));
  return growing.round;
}
