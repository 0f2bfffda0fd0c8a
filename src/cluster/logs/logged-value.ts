/**
 * Keeps a value durable in a log partition of its own. Each update appends the whole value as JSON and trims
 * the entry before it, so the last entry is always the current value.
 */
import { SerialQueue } from '../../base/index.ts';
import type { Log, PartitionNumber } from '../../log/index.ts';
import { VALUE_PARTITION } from '../control/partitions.ts';

/** A small JSON value kept beside an account in its log. */
export class LoggedValue<T> {
  readonly #log: Log;
  readonly #partition: PartitionNumber;
  readonly #updates = new SerialQueue();
  #value: T;

  private constructor(log: Log, partition: PartitionNumber, value: T) {
    this.#partition = partition;
    this.#log = log;
    this.#value = value;
  }

  static async open<T>(log: Log, initial: T, partition = VALUE_PARTITION): Promise<LoggedValue<T>> {
    const [entry] = await log.read(partition, Math.max(1, log.tail(partition)), 1);
    return new LoggedValue(
      log,
      partition,
      entry === undefined ? initial : JSON.parse(Buffer.from(entry).toString()),
    );
  }

  /** The last durable value. */
  get value(): T {
    return this.#value;
  }

  /** Updates run one at a time. An unchanged value is not written. */
  update(change: (value: T) => T): Promise<void> {
    return this.#updates.take(async () => {
      const next = change(this.#value);
      const text = JSON.stringify(next);
      if (text === JSON.stringify(this.#value)) return;
      const tail = this.#log.tail(this.#partition);
      await this.#log.append(this.#partition, tail, [Buffer.from(text)]);
      this.#value = next;
      await this.#log.trim(this.#partition, tail);
    });
  }
}
