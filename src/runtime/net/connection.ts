/** Client connections of the stateful protocols, independent of sockets: the simulator has its own. */

/** The server's end of a client connection: a byte stream, or a WebSocket with one message per `write`. */
export interface Connection {
  /** Whether the connection uses TLS. */
  readonly secure: boolean;
  /** The server's name or address as the client reached it, as in a URL and without the port. */
  readonly host: string;
  /** The port that accepted the connection. */
  readonly port: number;
  /** The client's `address:port`. */
  readonly peer: string;
  /** The `User-Agent` of a WebSocket's handshake. */
  readonly userAgent?: string | undefined;
  /**
   * Sends data; a WebSocket sends a string as a text message. Does nothing on a closed connection.
   * Returns false if the client reads too slowly: input then pauses by itself, and a producer of many
   * responses should await `drained`. A byte stream of an HTTP listener calls `onSent` once the operating
   * system has the data.
   */
  write(data: Uint8Array | string, onSent?: () => void): boolean;
  /** Resolves when the output buffer has room, or the connection has closed. */
  drained(): Promise<void>;
  /** Backpressure: stops reading until `resume`. Data that was already read may still be delivered. */
  pause(): void;
  resume(): void;
  /** Sends the buffered output, then closes. No more input is delivered. */
  close(): void;
  /** The client has shown a valid key. Until then the connection has a deadline and little memory. */
  signIn?(): void;
  /**
   * Renews the deadline of a client that needs no key, such as a driver's monitor. Call it only while the
   * handler holds none of the connection's input.
   */
  keepAlive?(): void;
  /**
   * The handler's APIs will stop soon. Asks the node that has the client's socket to take the conversation to
   * other APIs, by `suspend` and `restore`. Absent if that node cannot.
   */
  move?(): void;
}

/** A plain object that passes everything on to `connection`, except a `move`. Callers replace parts of it. */
export function relayed(connection: Connection): Connection {
  const { secure, host, port, peer, userAgent } = connection;
  return {
    secure,
    host,
    port,
    peer,
    userAgent,
    write: (data) => connection.write(data),
    drained: () => connection.drained(),
    pause: () => connection.pause(),
    resume: () => connection.resume(),
    close: () => connection.close(),
    signIn: () => connection.signIn?.(),
    keepAlive: () => connection.keepAlive?.(),
  };
}

/** The protocol's state for one connection. */
export interface ConnectionHandler {
  /** Any chunk of a byte stream, or one whole WebSocket message. The handler may keep `data`. */
  onData(data: Buffer, isText: boolean): void;
  /**
   * The server is about to close all connections to this region. The handler may still write, and may ask
   * for a short delay by returning a promise. Further input closes the connection, unless the handler
   * retires.
   */
  onShutdown?(): Promise<void> | undefined;
  /**
   * Called before the server closes the connection. If the client cannot tolerate a close at this moment, the
   * handler returns a promise: it keeps receiving input, closes the connection itself, and then resolves.
   */
  linger?(): Promise<void> | undefined;
  /**
   * The connection's endpoint now leads to another region. A handler that returns true keeps the connection:
   * it refuses the next request without running it, and then closes the connection itself.
   */
  retire?(): boolean;
  /** Whether no request is running, and the client would take a close now without an error. */
  isIdle?(): boolean;
  /** Whether a request is running that may take seconds, and that its client would not repeat. */
  isBusy?(): boolean;
  /**
   * The server will stop soon, and a new connection would reach another one. The handler goes on serving, and
   * closes the connection between two requests.
   */
  release?(): void;
  /**
   * The caller holds further input back. Resolves when every whole request has its response, with the state
   * of the conversation, or with undefined if the connection has closed. The handler can still go on.
   */
  suspend?(): Promise<string | undefined>;
  /** Continues the conversation of another handler, before any input. False if these APIs do not serve. */
  restore?(state: string): Promise<boolean>;
  /** Called once, whichever side closed the connection. */
  onClose(): void;
}

export type AcceptConnection = (connection: Connection) => ConnectionHandler;

/** Where a request or connection comes from. An `HttpRequest` has these fields. */
export interface ClientSource {
  /** The client's IP address. */
  readonly peer?: string;
  readonly secure: boolean;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly isHttp10?: boolean;
}

/** The reason to refuse a WebSocket's handshake, or undefined. */
export type ScreenHandshake = (source: ClientSource) => string | undefined;
