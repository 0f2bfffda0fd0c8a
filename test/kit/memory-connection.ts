import type { AcceptConnection, ConnectionHandler } from '../../src/runtime/index.ts';

/** The client's end of a connection to an API, without a socket. */
export class MemoryConnection {
  isClosed = false;
  /** What the API has told the listener. */
  isSignedIn = false;
  keepAlives = 0;
  readonly #handler: ConnectionHandler;
  readonly #received: Buffer[] = [];
  readonly #readers: ((data: Buffer | undefined) => void)[] = [];

  constructor(accept: AcceptConnection, port = 1) {
    this.#handler = accept({
      secure: false,
      host: 'localhost',
      port,
      peer: 'client:1',
      write: (data) => {
        const reader = this.#readers.shift();
        if (reader !== undefined) reader(Buffer.from(data));
        else if (!this.isClosed) this.#received.push(Buffer.from(data));
        return true;
      },
      drained: async () => undefined,
      pause: () => undefined,
      resume: () => undefined,
      close: () => this.close(),
      signIn: () => {
        this.isSignedIn = true;
      },
      keepAlive: () => void this.keepAlives++,
    });
  }

  send(data: Uint8Array | string): void {
    if (!this.isClosed) this.#handler.onData(Buffer.from(data), typeof data === 'string');
  }

  /** The data of the server's next `write`; undefined once the connection has closed. */
  async receive(): Promise<Buffer | undefined> {
    if (this.#received.length > 0 || this.isClosed) return this.#received.shift();
    return new Promise((resolve) => this.#readers.push(resolve));
  }

  /** Sends, and waits for the server's next `write`. Rejects if the connection closes first. */
  async request(data: Uint8Array | string): Promise<Buffer> {
    this.send(data);
    const response = await this.receive();
    if (response === undefined) throw new Error('the connection closed');
    return response;
  }

  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    for (const reader of this.#readers.splice(0)) reader(undefined);
    this.#handler.onClose();
  }
}
