/**
 * A log is kept for regions and backups that lack its entries, but only up to `--log-keep`; beyond that, the
 * trimmer goes ahead without them. It needs the account directory's consent to trim past a region. A log that
 * gets none is *stuck*, and at twice the limit its range refuses writes, so that the disk does not fill.
 */
import { DatabaseError } from '../../errors/index.ts';
import { LogDamagedError, type Lsn, type PartitionNumber } from '../../log/index.ts';
import type { PartitionReader } from '../../partition/index.ts';
import type { StorageContext } from './storage-options.ts';

/** The default of `--log-keep`, where the disk has room for it. */
const KEEP_BYTES = 1 << 30;
/** By default the disk must have room for this many times the kept log, which a returning region copies. */
const ROOM_FACTOR = 4;
/** A range that may not trim refuses writes at this many times the limit. */
const FULL_FACTOR = 2;
/**
 * A log must be stuck for this long before it refuses writes. A connected region that only lags takes less.
 */
const STUCK_MS = 5_000;

/** A log that is over the limit, and that the directory does not let this region trim. */
interface Stuck {
  readonly partition: PartitionReader;
  readonly sinceMs: number;
  /** Names the range while it refuses writes. */
  readonly fullRange: string | undefined;
}

interface Measurement {
  readonly head: Lsn;
  /** The size of the log, less the bytes appended since the partition opened. */
  readonly offsetBytes: number;
}

/** Measures the logs that are kept for a region or a backup, and compares their sum with `--log-keep`. */
export class LogLimit {
  readonly #context: StorageContext;
  readonly #held = new Map<PartitionReader, Measurement>();
  readonly #stuck = new Map<PartitionNumber, Stuck>();

  constructor(context: StorageContext) {
    this.#context = context;
  }

  release(partition: PartitionReader): void {
    this.#held.delete(partition);
    this.unstick(partition);
  }

  /** Notes that the directory no longer prevents trimming this partition's log. */
  unstick({ number }: PartitionReader): void {
    this.#stuck.delete(number);
  }

  /**
   * Notes that the partition is over the limit, and could not be trimmed. `range` is its name in messages.
   */
  noteStuck(partition: PartitionReader, range: string): void {
    const { runtime, warn } = this.#context;
    const known = this.#stuck.get(partition.number);
    const sinceMs = known?.sinceMs ?? runtime.monotonicMs();
    const isFull = runtime.monotonicMs() - sinceMs >= STUCK_MS && this.#exceeds(partition, FULL_FACTOR);
    if (isFull && known?.fullRange === undefined)
      warn(`${range} refuses writes: its log has passed twice --log-keep, and may not be trimmed yet`);
    this.#stuck.set(partition.number, { partition, sinceMs, fullRange: isFull ? range : undefined });
  }

  fullRanges(): string[] {
    return [...this.#stuck.values()].flatMap(({ partition, fullRange }) =>
      partition.isEnded ? [] : (fullRange ?? []),
    );
  }

  /** @throws DatabaseError `ServiceUnavailable` while the log may neither grow nor be trimmed. */
  admitWrite(partition: PartitionNumber): void {
    const range = this.#stuck.get(partition)?.fullRange;
    if (range === undefined) return;
    throw new DatabaseError(
      'ServiceUnavailable',
      `The region '${this.#context.region}' holds as many unreplicated writes to ${range} as --log-keep ` +
        'allows. It accepts more once it reaches the other regions again.',
    );
  }

  /** Counts the partition's log as held. True if the sum is over the limit, and this log is a large one. */
  async isExceededBy(partition: PartitionReader): Promise<boolean> {
    if (this.#held.get(partition)?.head !== partition.history.log.head())
      this.#held.set(partition, await measure(partition));
    const isExceeded = this.#exceeds(partition, 1);
    if (!isExceeded) this.unstick(partition);
    return isExceeded;
  }

  #exceeds(partition: PartitionReader, factor: number): boolean {
    let [total, own] = [0, 0];
    for (const [held, { offsetBytes }] of this.#held) {
      const bytes = offsetBytes + held.history.log.appendedBytes;
      if (held.isEnded) this.release(held);
      else total += bytes;
      if (held === partition) own = bytes;
    }
    // Trimming a small log would free little, and cost the absent region a whole copy of its partition.
    return this.#isOver(total / factor) && this.#isOver((own * this.#held.size) / factor);
  }

  #isOver(bytes: number): boolean {
    const { logKeepBytes, directory, space } = this.#context;
    if (bytes * (directory.state.shardCount ?? 1) > (logKeepBytes ?? KEEP_BYTES)) return true;
    return logKeepBytes === undefined && space?.hasRoomFor(ROOM_FACTOR * bytes) === false;
  }
}

/**
 * Measures a log. Reads it only if it predates a restart or a split: reading at every trim would fall behind.
 */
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
