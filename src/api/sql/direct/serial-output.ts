import type { Connection } from '../../../runtime/index.ts';

/** What a direct connection needs of its socket to send responses. */
export type Output = Pick<Connection, 'write' | 'drained' | 'close'>;

/** Above this, `write` asks the producer to wait. */
const QUEUED_BYTES_MAX = 64 << 10;

/**
 * Keeps every write in TLS records of its own. Node.js coalesces writes that wait for the socket, so this
 * class passes on a write only after the previous one has been sent.
 */
export class SerialOutput implements Output {
  readonly #connection: Output;
  /** The first entry is being sent. */
  readonly #queue: (Uint8Array | string)[] = [];
  readonly #drainWaiters: (() => void)[] = [];
  #queuedBytes = 0;
  #isClosing = false;

  constructor(connection: Output) {
    this.#connection = connection;
  }

  write(data: Uint8Array | string): boolean {
    this.#queuedBytes += data.length;
    if (this.#queue.push(data) === 1) this.#connection.write(data, this.#onSent);
    return this.#queuedBytes <= QUEUED_BYTES_MAX;
  }

  drained(): Promise<void> {
    if (this.#queue.length === 0) return Promise.resolve();
    return new Promise((resolve) => this.#drainWaiters.push(resolve));
  }

  /** Closes the connection once the last write has been passed to it. */
  close(): void {
    this.#isClosing = true;
    if (this.#queue.length <= 1) this.#connection.close();
  }

  readonly #onSent = (): void => {
    this.#queuedBytes -= this.#queue.shift()?.length ?? 0;
    const [next] = this.#queue;
    if (next === undefined) for (const resolve of this.#drainWaiters.splice(0)) resolve();
    else this.#connection.write(next, this.#onSent);
    if (this.#isClosing) this.close();
  };
}
