import { LogDamagedError, type Lsn } from '../../log/index.ts';
import type { PartitionReader } from '../../partition/index.ts';
import type { StorageContext } from './storage-options.ts';

/** The default of `--log-keep`, where the disk has room for it. */
const KEEP_BYTES = 1 << 30;
/** By default the disk must have room for this many times the kept log, which a returning region copies. */
const ROOM_FACTOR = 4;

interface Measurement {
  readonly head: Lsn;
  /** The size of the log, less the bytes appended since the partition opened. */
  readonly offsetBytes: number;
}

/** Measures the logs that are kept for a region or a backup, and compares their sum with `--log-keep`. */
export class LogLimit {
  readonly #context: StorageContext;
  readonly #held = new Map<PartitionReader, Measurement>();

  constructor(context: StorageContext) {
    this.#context = context;
  }

  release(partition: PartitionReader): void {
    this.#held.delete(partition);
  }

  /** Counts the partition's log as held. True if the sum is over the limit, and this log is a large one. */
  async isExceededBy(partition: PartitionReader): Promise<boolean> {
    if (this.#held.get(partition)?.head !== partition.history.log.head())
      this.#held.set(partition, await measure(partition));
    let [total, own] = [0, 0];
    for (const [held, { offsetBytes }] of this.#held) {
      const bytes = offsetBytes + held.history.log.appendedBytes;
      if (held.isEnded) this.release(held);
      else total += bytes;
      if (held === partition) own = bytes;
    }
    // Trimming a small log would free little, and cost the absent region a whole copy of its partition.
    return this.#isOver(total) && this.#isOver(own * this.#held.size);
  }

  #isOver(bytes: number): boolean {
    const { logKeepBytes, directory, space } = this.#context;
    if (bytes * (directory.state.shardCount ?? 1) > (logKeepBytes ?? KEEP_BYTES)) return true;
    return logKeepBytes === undefined && space?.hasRoomFor(ROOM_FACTOR * bytes) === false;
  }
}

/** Reads only a log from before a restart or a split: reading at every trim falls behind the writes. */
async function measure(partition: PartitionReader): Promise<Measurement> {
  const { log } = partition.history;
  const head = log.head();
  let offsetBytes = -log.appendedBytes;
  const keptBytes = log.keptBytes();
  if (keptBytes !== undefined) return { head, offsetBytes: offsetBytes + keptBytes };
  try {
    for await (const entries of log.scan(head, log.tail())) {
      if (partition.isEnded) break;
      for (const entry of entries) offsetBytes += entry.length;
    }
  } catch (error) {
    // The scrub reports damage. It must not stop a region while no reader needs the entry.
    if (!partition.isEnded && !(error instanceof LogDamagedError)) throw error;
  }
  return { head, offsetBytes };
}
