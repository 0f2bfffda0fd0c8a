import type { Connection } from '../../../runtime/index.ts';

/**
 * Joining more would cost more in copying than it saves in system calls. This much also fits into one
 * segment.
 */
const JOINED_BYTES_MAX = 32 << 10;

/** Joins the responses that are ready together, such as those of one group commit, into one write. */
export class FrameBatch {
  readonly #connection: Connection;
  #frames: Buffer[] = [];
  #bytes = 0;
  #hasRoom = true;
  #written: Promise<void> | undefined;
  #wrap: ((frames: Buffer) => Buffer) | undefined;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Resolves when the frame is written and the connection has room for more. */
  add(frame: Buffer): Promise<void> {
    if (this.#bytes + frame.length > JOINED_BYTES_MAX) this.flush();
    this.#frames.push(frame);
    this.#bytes += frame.length;
    // Flush in a microtask: the other requests that resumed in the same turn add their frames before it runs.
    this.#written ??= Promise.resolve().then(() => {
      this.#written = undefined;
      this.flush();
      return this.#hasRoom ? undefined : this.#connection.drained();
    });
    return this.#written;
  }

  /** Applies `wrap` to each write of the frames that are added from now on. */
  wrapWith(wrap: (frames: Buffer) => Buffer): void {
    this.flush();
    this.#wrap = wrap;
  }

  flush(): void {
    const [first, second] = this.#frames;
    if (first === undefined) return;
    const data = second === undefined ? first : Buffer.concat(this.#frames, this.#bytes);
    this.#frames = [];
    this.#bytes = 0;
    this.#hasRoom = this.#connection.write(this.#wrap?.(data) ?? data);
  }
}
