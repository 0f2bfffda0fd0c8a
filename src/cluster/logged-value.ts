import { SerialQueue } from '../base/index.ts';
import type { Log } from '../log/index.ts';
import { VALUE_PARTITION as PARTITION } from './control/partitions.ts';

/** A small JSON value kept beside an account in its log. */
export class LoggedValue<T> {
  readonly #log: Log;
  readonly #updates = new SerialQueue();
  #value: T;

  private constructor(log: Log, value: T) {
    this.#log = log;
    this.#value = value;
  }

  static async open<T>(log: Log, initial: T): Promise<LoggedValue<T>> {
    const [entry] = await log.read(PARTITION, Math.max(1, log.tail(PARTITION)), 1);
    return new LoggedValue(log, entry === undefined ? initial : JSON.parse(Buffer.from(entry).toString()));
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
      const tail = this.#log.tail(PARTITION);
      await this.#log.append(PARTITION, tail, [Buffer.from(text)]);
      this.#value = next;
      await this.#log.trim(PARTITION, tail);
    });
  }
}
