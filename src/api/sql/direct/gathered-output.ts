/** Gathers the responses of one connection in direct mode, so that one write to the socket sends many. */
import type { Connection, HttpResponse } from '../../../runtime/index.ts';
import { PREFIX_BYTES } from './frames.ts';
import { type Asked, ResponseWriter } from './responses.ts';
import { type Output, SerialOutput } from './serial-output.ts';

/** Gathered output beyond this size is flushed at once, which checks the socket for backpressure. */
const GATHERED_BYTES_MAX = 64 << 10;

export class GatheredOutput {
  /** Whether the socket takes no more output for now. */
  isFull = false;
  readonly #connection: Connection;
  readonly #onDrained: () => void;
  readonly #writer = new ResponseWriter();
  #output: Output;
  #gatheredBytes = 0;

  constructor(connection: Connection, onDrained: () => void) {
    this.#connection = connection;
    this.#output = connection;
    this.#onDrained = onDrained;
  }

  /** Answers the frame that opens the connection. */
  greet(head: Buffer, isForJava: boolean): void {
    if (isForJava) {
      // The Java client's decoder overwrites a response with whatever follows it in the same TLS record.
      this.#output = new SerialOutput(this.#connection);
      this.#writer.isForJava = true;
    }
    this.#writer.greet(head);
  }

  /** False if a header is too long for a frame; nothing is sent then. */
  respond(asked: Asked, response: HttpResponse): boolean {
    this.#gatheredBytes += PREFIX_BYTES + (response.body?.length ?? 0);
    return this.#writer.respond(asked, response);
  }

  flushIfLarge(): void {
    if (this.#gatheredBytes > GATHERED_BYTES_MAX) this.flush();
  }

  flush(): void {
    this.#gatheredBytes = 0;
    let hasRoom = true;
    for (const piece of this.#writer.take()) hasRoom = this.#output.write(piece);
    if (hasRoom || this.isFull) return;
    this.isFull = true;
    void this.#output.drained().then(() => {
      this.isFull = false;
      this.#onDrained();
    });
  }

  close(): void {
    this.#output.close();
  }
}
