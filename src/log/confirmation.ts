/**
 * Recovery cannot tell a damaged last group from a torn one, and drops it. So soon after a group, the log
 * writes a *confirmation*: a further group with the heads and tails of all partitions. It proves that the
 * groups before it were durable, and tells a repair which entries they held (repair/survey.ts).
 */
import { ByteWriter } from '../base/index.ts';
import type { Cancel, Runtime } from '../runtime/index.ts';
import { FrameKind } from './frame.ts';
import type { LogRecord } from './log-record.ts';
import type { PartitionTable } from './partition-table.ts';

/** With many partitions, confirmations come less often, so that they take at most this much of the log. */
const BYTES_PER_MS = 4;

export const CLOSING_RECORD: LogRecord = { kind: FrameKind.close, partition: 0, lsn: 0 };

export class Confirmations {
  readonly #runtime: Pick<Runtime, 'after'>;
  readonly #table: PartitionTable;
  readonly #delayMs: number;
  readonly #write: (record: LogRecord) => void;
  #lastBytes = 0;
  #cancel: Cancel | undefined;
  #isStopped = false;

  constructor(
    runtime: Pick<Runtime, 'after'>,
    table: PartitionTable,
    delayMs: number,
    write: (record: LogRecord) => void,
  ) {
    this.#runtime = runtime;
    this.#table = table;
    this.#delayMs = delayMs;
    this.#write = write;
  }

  /** Call with each group before it is written. Returns the records to write in its place. */
  complete(records: readonly LogRecord[]): readonly LogRecord[] {
    if (records.length > 1 || records[0] !== CLOSING_RECORD) this.#plan();
    if (!records.includes(CLOSING_RECORD)) return records;
    const writer = new ByteWriter(256);
    this.#table.encode(writer);
    this.#lastBytes = writer.length;
    const payloads = [writer.finish()];
    return records.map((record) => (record === CLOSING_RECORD ? { ...record, payloads } : record));
  }

  #plan(): void {
    if (this.#isStopped) return;
    this.#cancel ??= this.#runtime.after(Math.max(this.#delayMs, this.#lastBytes / BYTES_PER_MS), () => {
      this.#cancel = undefined;
      this.#write(CLOSING_RECORD);
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }
}
