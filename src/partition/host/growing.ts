import type { Partition } from '../partition.ts';
import type { PartitionLog } from '../write/partition-log.ts';

/** A partition that follows its log, and does not serve yet. */
export interface Growing {
  readonly partition: Partition;
  readonly log: PartitionLog;
  /** Resolves when the latest round of catching up has ended. */
  round: Promise<void>;
}

/** Applies what the log has and memory lacks, after all earlier rounds: two at once would apply it twice. */
export function catchUp(growing: Growing, pause: () => Promise<void>, chunkBytes?: number): Promise<void> {
  growing.round = growing.round.then(() => growing.partition.recover(pause, chunkBytes));
  return growing.round;
}
